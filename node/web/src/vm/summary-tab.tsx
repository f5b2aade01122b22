import type { VNode } from 'preact';
import type { Vm } from '../api/types';
import { NodeLink } from '../nodes/node-link';
import { href } from '../shell/router';
import { count, gibibytes, mebibytes } from '../text/units';
import { isUnreachable, isWaiting } from '../vms/vm-state';
import { Callout } from '../widgets/callout';
import { Facts, Section } from '../widgets/page';
import { Time } from '../widgets/prose';
import { Table } from '../widgets/table';

function onNodeFailure(vm: Vm): string {
  if (vm.replication) {
    return vm.replication.survives_failure ? 'Restarts on another node with its data' : 'Not protected at present';
  }
  if (vm.availability === 'pinned') return 'Stays down until the node returns';
  return vm.flavor.disk_gib > 0 ? 'Restarts on another node with a new root disk' : 'Restarts on another node';
}

export function SummaryTab({ vm }: { vm: Vm }): VNode {
  const ports = vm.ports ?? [];
  const metadata = Object.entries(vm.metadata ?? {});
  return (
    <>
      <Attention vm={vm} />
      <div class="columns">
        <Section title="Machine">
          <Facts
            facts={{
              vCPUs: count(vm.flavor.vcpus, 'vCPU'),
              Memory: mebibytes(vm.flavor.memory_mib),
              'Root disk': vm.flavor.disk_gib > 0 && gibibytes(vm.flavor.disk_gib),
              Flavor: vm.flavor.name,
              Image: vm.image.name,
              Network:
                ports.length > 0 &&
                ports.map((port) => (
                  <p key={port.mac}>
                    <span class="mono">{port.ip ?? port.mac}</span> <span class="muted">on {port.network}</span>
                  </p>
                )),
              'Published ports': ports.flatMap((port) => port.publish ?? []).join(', '),
              Tags: vm.tags?.length
                ? vm.tags.map((tag) => (
                    <span key={tag} class="tag">
                      {tag}
                    </span>
                  ))
                : null,
            }}
          />
        </Section>
        <Section title="In the cluster">
          <Facts
            facts={{
              Cell: vm.cell,
              Node: vm.node ? <NodeLink name={vm.node} cell={vm.cell} /> : 'Not placed',
              'If its node fails': onNodeFailure(vm),
              Protection: vm.protected && 'Cannot be deleted or overwritten',
              // The top has no record of the backups in its cells.
              'Last backup': vm.last_backup_at ? <Time at={vm.last_backup_at} /> : !vm.cell && 'None recorded',
              Project: vm.project,
              Created: <Time at={vm.created_at} />,
              Id: <span class="mono">{vm.id}</span>,
            }}
          />
        </Section>
      </div>
      {metadata.length > 0 && (
        <Section title="Metadata">
          <Table
            label="Metadata"
            rows={metadata}
            rowKey={([key]) => key}
            columns={[
              { title: 'Key', cell: ([key]) => <span class="lines mono">{key}</span> },
              { title: 'Value', cell: ([, value]) => <span class="lines">{value}</span> },
            ]}
          />
        </Section>
      )}
    </>
  );
}

function Attention({ vm }: { vm: Vm }): VNode {
  const why = (
    <p>
      <a href={href(['vms', vm.id, 'placement'])}>See the reason for each node</a>
    </p>
  );
  const { pending, replication } = vm;
  return (
    <>
      {vm.fault && !isWaiting(vm) && (
        <Callout
          tone="bad"
          title={vm.status === 'ERROR' ? 'This VM has failed' : 'This VM had a failure'}
          text={vm.fault.message}
        >
          {why}
        </Callout>
      )}
      {isWaiting(vm) && (
        <Callout tone="warn" title="No node can run this VM at present" text="Holm places it as soon as a node fits.">
          {why}
        </Callout>
      )}
      {isUnreachable(vm) && (
        <Callout
          tone="bad"
          title={`${vm.cell_up === false ? `Cell ${vm.cell}` : `Node ${vm.node}`} does not respond`}
          text="The VM may still be running. This page shows its last known state."
        />
      )}
      {vm.starts_again && (
        <Callout
          tone="info"
          title="This VM will start again"
          text="It is off only until an operation or the drain of its node ends. To keep it off, choose Stop."
        />
      )}
      {pending && (
        <Callout
          tone="info"
          title={pending.needs_restart ? 'A change waits for the next reboot' : 'A change is being applied'}
          text={[...pending.changes, pending.reason, pending.obstacle]}
        />
      )}
      {replication?.reason && (
        <Callout tone="warn" title="This VM would not survive the failure of a node" text={replication.reason}>
          <p>
            <a href={href(['vms', vm.id, 'disks'])}>See its copies</a>
          </p>
        </Callout>
      )}
      {vm.restore?.next_step && <Callout tone="warn" title="A restore is unfinished" text={vm.restore.next_step} />}
    </>
  );
}
