import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { list, write } from '../api/client';
import type { Vm } from '../api/types';
import { useQuery } from '../live/query';
import { may } from '../session/session';
import { notify } from '../shell/notices';
import { href, panelHref, param } from '../shell/router';
import { gibibytes } from '../text/units';
import { allows, fullName, vmCommand } from '../vms/vm-state';
import { Callout } from '../widgets/callout';
import { choicesOf, SelectField } from '../widgets/fields';
import { Empty, Loaded, Section } from '../widgets/page';
import { FormPanel } from '../widgets/panel';
import { RowAction, Table } from '../widgets/table';
import { AttachLink } from './attach-link';
import { CopiesSection } from './copies-section';

interface DiskRow {
  /** Absent for the root disk. */
  volume?: string;
  size: string;
  storedOn: string;
  guestPath?: string | null;
}

function rowsOf(vm: Vm): DiskRow[] {
  const local: DiskRow[] = (vm.disks ?? []).map((disk) => ({
    volume: disk.kind === 'root' ? undefined : disk.owner,
    size: gibibytes(disk.size_gib),
    storedOn: disk.nodes.join(', ') || 'No node yet',
    guestPath: disk.guest_path,
  }));
  const shared = (vm.volumes ?? []).filter((volume) => !local.some((row) => row.volume === volume));
  return [...local, ...shared.map((volume) => ({ volume, size: '', storedOn: 'Shared storage' }))];
}

export function DisksTab({ vm }: { vm: Vm }): VNode {
  const canChange = may('PATCH /v1/vms/{vm}', vm);
  const rows = rowsOf(vm);
  return (
    <>
      <Section
        title="Disks"
        actions={
          canChange && allows(vm, 'attach') && <AttachLink vm={vm} tab="disks" form="attach" label="Attach volume" />
        }
      >
        {rows.length === 0 ? (
          <Empty icon="volume" title="No disks" text="This VM has no root disk and no volumes." />
        ) : (
          <Table
            label="Disks"
            rows={rows}
            rowKey={(row) => row.volume ?? ''}
            columns={[
              { title: 'Disk', cell: (row) => <span class="name">{row.volume ?? 'Root disk'}</span> },
              { title: 'Size', cell: (row) => row.size },
              { title: 'Stored on', cell: (row) => row.storedOn },
              rows.some((row) => row.guestPath) && {
                title: 'Path in the guest',
                cell: (row) => <span class="mono">{row.guestPath}</span>,
              },
              canChange &&
                allows(vm, 'detach') && {
                  title: '',
                  cell: ({ volume }) =>
                    volume && <RowAction verb="Detach" name={volume} href={panelHref('detach', volume)} />,
                },
            ]}
          />
        )}
      </Section>
      {(rows.length > 0 || vm.replication) && <CopiesSection vm={vm} />}
      {canChange && param('do') === 'attach' && <AttachPanel vm={vm} />}
      {canChange && param('do') === 'detach' && <DetachPanel vm={vm} volume={param('on')} />}
    </>
  );
}

function AttachPanel({ vm }: { vm: Vm }): VNode {
  const { project } = vm;
  const volumes = useQuery(project, (signal) => list('/v1/volumes', { project, signal }));
  const [chosen, setChosen] = useState<string>();
  const free = (volumes.data ?? []).filter(
    (one) => one.vms.length === 0 || (one.read_only && !one.vms.includes(vm.name)),
  );
  const volume = chosen ?? free[0]?.name ?? '';

  async function submit(): Promise<undefined> {
    const { warnings } = await write('post', '/v1/vms/{vm}/attach', { path: { vm: vm.id }, project, body: { volume } });
    notify(`Attaching ${volume} to ${fullName(vm)}.`, warnings);
  }

  return (
    <FormPanel
      title={`Attach a volume to ${fullName(vm)}`}
      command={vmCommand('vm attach', vm, {}, [volume || 'VOLUME'])}
      submitLabel="Attach volume"
      isBlocked={!volume}
      onSubmit={submit}
    >
      <Loaded query={volumes}>
        {() =>
          volume ? (
            <SelectField
              label="Volume"
              value={volume}
              choices={choicesOf(free.map((one) => one.name))}
              onChange={setChosen}
            />
          ) : (
            <Empty
              icon="volume"
              title="No free volume"
              text="Create a volume in this project first."
              action={
                <a class="button" href={href(['volumes'], { do: 'create' })}>
                  Create volume
                </a>
              }
            />
          )
        }
      </Loaded>
    </FormPanel>
  );
}

function DetachPanel({ vm, volume }: { vm: Vm; volume: string }): VNode {
  async function submit(): Promise<undefined> {
    const { warnings } = await write('post', '/v1/vms/{vm}/detach', {
      path: { vm: vm.id },
      project: vm.project,
      body: { volume },
    });
    notify(`Detaching ${volume} from ${fullName(vm)}.`, warnings);
  }
  return (
    <FormPanel
      title={`Detach ${volume}?`}
      isConfirmation
      command={vmCommand('vm detach', vm, {}, [volume])}
      submitLabel="Detach volume"
      onSubmit={submit}
    >
      <Callout
        tone="warn"
        text="Unmount the volume in the guest first, or the guest can lose writes. The volume and its data are kept."
      />
    </FormPanel>
  );
}
