import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { dryRun, list, write } from '../api/client';
import type { Snapshot, Vm } from '../api/types';
import { useQuery } from '../live/query';
import { notify } from '../shell/notices';
import { bytes, duration, gibibytes, moment } from '../text/units';
import { trashText, useTrashMs } from '../trash/retention';
import { fullName, vmCommand } from '../vms/vm-state';
import { Callout } from '../widgets/callout';
import { nameError, TextField } from '../widgets/fields';
import { Facts, Loaded } from '../widgets/page';
import { FormPanel } from '../widgets/panel';

export function SnapshotPanel({ vm }: { vm: Vm }): VNode {
  const [name, setName] = useState('');
  const path = { vm: vm.id };
  const cost = useQuery(vm.id, (signal) => dryRun('/v1/vms/{vm}/snapshots', { path, body: {}, signal }), {
    isPreview: true,
  });

  async function submit(): Promise<undefined> {
    await write('post', '/v1/vms/{vm}/snapshots', { path, body: { name: name || undefined } });
  }

  return (
    <FormPanel
      title={`Take a snapshot of ${fullName(vm)}`}
      command={vmCommand('snapshot create', vm, {}, name ? [name] : [])}
      submitLabel="Take snapshot"
      isBlocked={cost.problem?.code === 'forbidden'}
      onSubmit={submit}
    >
      <TextField label="Name" value={name} onChange={setName} error={nameError(name)} placeholder="Optional" isFirst />
      <Loaded query={cost}>
        {({ instant, copy_bytes, expected_pause_ms, space_gib, node }) => (
          <Facts
            facts={{
              'Data to copy': instant ? 'None' : bytes(copy_bytes),
              'Expected pause': vm.power === 'on' && duration(expected_pause_ms),
              'Space reserved': `${gibibytes(space_gib)} on ${node}`,
            }}
          />
        )}
      </Loaded>
      <p class="muted">
        A snapshot contains the local disks, but not the memory. It is stored with the VM, so it is not a backup.
      </p>
    </FormPanel>
  );
}

export function RestorePanel({ vm, snapshot }: { vm: Vm; snapshot: Snapshot }): VNode {
  async function submit(): Promise<undefined> {
    await write('post', '/v1/vms/{vm}/snapshots/{snapshot}/restore', {
      path: { vm: vm.id, snapshot: snapshot.id },
      body: {},
    });
  }
  const trashMs = useTrashMs();
  const { project } = vm;
  const volumes = useQuery(project, (signal) => list('/v1/volumes', { project, signal }));
  const kept = (volumes.data ?? []).filter(
    (it) => it.no_backup && snapshot.disks.some((disk) => disk.volume === it.name),
  );
  const disks = snapshot.disks
    .filter((disk) => !kept.some((it) => it.name === disk.volume))
    .map((disk) => (disk.volume ? `volume ${disk.volume}` : 'the root disk'))
    .join(', ');
  return (
    <FormPanel
      title={`Restore ${snapshot.name}?`}
      isConfirmation
      isDestructive
      command={vmCommand('snapshot restore', vm, {}, [snapshot.name])}
      submitLabel="Restore snapshot"
      onSubmit={submit}
    >
      <Callout
        tone="bad"
        text={[
          `Everything that ${fullName(vm)} has written since ${moment(snapshot.created_at)} is removed from: ${disks}.`,
          ...kept.map((it) => `Volume ${it.name} is left out of backups, and keeps its data.`),
          trashText('the present disks', vm.cell ? undefined : trashMs),
          vm.power === 'on' && 'The VM is shut down for the restore, and then starts again.',
        ]}
      />
    </FormPanel>
  );
}

export function DeleteSnapshotPanel({ vm, snapshot }: { vm: Vm; snapshot: Snapshot }): VNode {
  async function submit(): Promise<undefined> {
    const { warnings } = await write('delete', '/v1/vms/{vm}/snapshots/{snapshot}', {
      path: { vm: vm.id, snapshot: snapshot.id },
    });
    notify(`Deleting snapshot ${snapshot.name}.`, warnings);
  }
  return (
    <FormPanel
      title={`Delete ${snapshot.name}?`}
      isConfirmation
      isDestructive
      command={vmCommand('snapshot delete', vm, {}, [snapshot.name])}
      submitLabel="Delete snapshot"
      onSubmit={submit}
    >
      <Callout
        tone="bad"
        text={`You can no longer return ${fullName(vm)} to ${moment(snapshot.created_at)}. The snapshot does not go to the trash. This frees ${gibibytes(snapshot.space_gib)}. The current disks do not change.`}
      />
    </FormPanel>
  );
}
