// Forms that change what a VM boots from.

import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { write } from '../api/client';
import type { Vm } from '../api/types';
import { EjectCdPanel } from '../screen/cd-drives';
import { hasDrives } from '../screen/state';
import { trashText, useTrashMs } from '../trash/retention';
import { fullName, vmCommand } from '../vms/vm-state';
import { Callout } from '../widgets/callout';
import { ConfirmPanel } from '../widgets/confirm-panel';
import { CheckField } from '../widgets/fields';
import { ImageField } from '../widgets/image-field';

export function RebuildPanel({ vm }: { vm: Vm }): VNode {
  const [image, setImage] = useState('');
  const trashMs = useTrashMs();
  async function request(): Promise<undefined> {
    await write('post', '/v1/vms/{vm}/rebuild', {
      path: { vm: vm.id },
      project: vm.project,
      body: { image: image || undefined },
    });
  }
  return (
    <ConfirmPanel
      action={`Rebuild ${fullName(vm)}`}
      command={vmCommand('vm rebuild', vm, { image })}
      isDestructive
      request={request}
    >
      <Callout
        tone="bad"
        text={[
          'This replaces the root disk and all data on it with a new one from the image.',
          trashText('the present root disk', vm.cell ? undefined : trashMs),
        ]}
      />
      <ImageField
        project={vm.project}
        value={image}
        onChange={setImage}
        none={`Its own image, ${vm.image.name}`}
        help={`The VM keeps its name, addresses, volumes and snapshots. A running VM restarts.${vm.no_seed ? ' It gives cloud-init no data, so a cloud image would have no login.' : ''}`}
      />
    </ConfirmPanel>
  );
}

export function RescuePanel({ vm }: { vm: Vm }): VNode {
  const [image, setImage] = useState('');
  return (
    <ConfirmPanel
      action={`Rescue ${fullName(vm)}`}
      command={vmCommand('vm rescue', vm, { image })}
      notice={`Starting ${fullName(vm)} from a temporary disk.`}
      request={() =>
        write('post', '/v1/vms/{vm}/rescue', {
          path: { vm: vm.id },
          project: vm.project,
          body: { image: image || undefined },
        })
      }
    >
      <p>The VM restarts from a temporary system. Its root disk becomes the second disk, so that you can repair it.</p>
      <ImageField
        project={vm.project}
        value={image}
        onChange={setImage}
        none={`Its own image, ${vm.image.name}`}
        help="Prefer another image. With its own, the guest may start from the broken disk."
      />
    </ConfirmPanel>
  );
}

export function UnrescuePanel({ vm }: { vm: Vm }): VNode {
  return (
    <ConfirmPanel
      action="End rescue"
      command={vmCommand('vm unrescue', vm)}
      notice={`Ending the rescue of ${fullName(vm)}.`}
      request={() => write('post', '/v1/vms/{vm}/unrescue', { path: { vm: vm.id } })}
    >
      <p>Holm deletes the temporary disk with everything on it, and {fullName(vm)} boots from its root disk again.</p>
    </ConfirmPanel>
  );
}

export function EjectPanel({ vm }: { vm: Vm }): VNode {
  const [hard, setHard] = useState(false);
  if (hasDrives(vm)) return <EjectCdPanel vm={vm} drive={1} />;
  return (
    <ConfirmPanel
      action="Eject ISO"
      command={vmCommand('vm eject', vm, { hard })}
      notice={`Ejecting the ISO of ${fullName(vm)}.`}
      request={() => write('post', '/v1/vms/{vm}/eject', { path: { vm: vm.id }, body: { hard } })}
    >
      <p>
        Do this when the installation has finished. {fullName(vm)} then boots from its root disk. Only a VM with a
        screen can get an ISO again.
      </p>
      {vm.power === 'on' && (
        <CheckField
          label="Restart immediately"
          value={hard}
          onChange={setHard}
          help="Otherwise Holm first asks the guest to shut down, which many installers ignore."
        />
      )}
    </ConfirmPanel>
  );
}
