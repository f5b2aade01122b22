import type { VNode } from 'preact';
import { cellHref } from '../api/remote';
import type { Vm } from '../api/types';
import { useLoginUser } from '../images/login-user';
import { NodeLink } from '../nodes/node-link';
import { screenSummary } from '../screen/state';
import { href } from '../shell/router';
import { Facts, Section } from '../widgets/page';
import { Time } from '../widgets/prose';
import { Table } from '../widgets/table';
import { Attention } from './attention';
import { readinessResult } from './readiness-panel';
import { RESTART_POLICIES } from './recovery-panel';
import { UsageStats } from './usage-stats';

function onNodeFailure(vm: Vm): string {
  if (vm.replication) {
    return vm.replication.survives_failure ? 'Restarts on another node with its data' : 'Not protected at present';
  }
  if (vm.availability === 'pinned') return 'Stays down until the node returns';
  return vm.flavor.disk_gib > 0 ? 'Restarts on another node with a new root disk' : 'Restarts on another node';
}

export function SummaryTab({ vm }: { vm: Vm }): VNode {
  const ports = vm.ports ?? [];
  const user = useLoginUser(vm);
  const metadata = Object.entries(vm.metadata ?? {});
  return (
    <>
      <Attention vm={vm} />
      <UsageStats vm={vm} />
      <div class="columns">
        <Section title="Machine">
          <Facts
            facts={{
              Project: vm.project,
              Created: <Time at={vm.created_at} />,
              Flavor: vm.flavor.name,
              Image: vm.image.name,
              Kernel: vm.kernel?.name,
              Initramfs: vm.initramfs?.name,
              Screen: screenSummary(vm),
              'Data for cloud-init': vm.no_seed && 'None',
              'Login user': user,
              Network:
                ports.length > 0 &&
                ports.map((port) => (
                  <p key={port.mac}>
                    <span class="mono">{port.ip ?? port.mac}</span>{' '}
                    <span class="muted">
                      on {port.network}
                      {!port.ip && '. Your router assigns the address. Look it up there by this MAC address.'}
                    </span>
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
              Cell: vm.cell && (
                <a href={cellHref(vm.cell)} target="_self">
                  {vm.cell}
                </a>
              ),
              Node: vm.node ? <NodeLink name={vm.node} cell={vm.cell} /> : 'Not placed',
              'Tied to': vm.requested_node,
              'If its node fails': onNodeFailure(vm),
              'Readiness check': readinessResult(vm),
              'If the guest stops': RESTART_POLICIES.find(([policy]) => policy === vm.restart_policy)?.[1],
              Protection: vm.protected && 'Cannot be deleted or overwritten',
              // The top has no record of the backups in its cells.
              'Last backup': !vm.cell && (
                <a href={href(['vms', vm.id, 'backups'])}>
                  {vm.last_backup_at ? <Time at={vm.last_backup_at} /> : 'None recorded'}
                </a>
              ),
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
