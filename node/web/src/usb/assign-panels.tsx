// Gives a named USB device to a VM, beginning with either of them, and takes it away.

import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { list, write } from '../api/client';
import type { UsbDevice, Vm } from '../api/types';
import { useQuery } from '../live/query';
import { vmStore } from '../live/vm-store';
import { notify } from '../shell/notices';
import { href } from '../shell/router';
import { allows, fullName, vmCommand } from '../vms/vm-state';
import { ConfirmPanel } from '../widgets/confirm-panel';
import { type Choice, choicesOf, SelectField } from '../widgets/fields';
import { Loaded } from '../widgets/page';
import { FormPanel } from '../widgets/panel';

const FIRST_DEVICE = 'A VM without a screen gets its first USB device at its next start.';

async function assign(vm: Vm | undefined, name: string | undefined): Promise<undefined> {
  if (!vm || !name) return;
  const { warnings } = await write('patch', '/v1/vms/{vm}', { path: { vm: vm.id }, body: { add_usb: [name] } });
  notify(`Assigned USB device ${name} to ${fullName(vm)}.`, warnings);
}

/** The VMs of a cell use the devices of that cell, which its own page lists. */
export function vmsFor({ project }: UsbDevice): Vm[] {
  return (vmStore.value.data ?? []).filter((vm) => vm.project === project && !vm.cell && allows(vm, 'set'));
}

export function AssignPanel({ device }: { device: UsbDevice }): VNode {
  const [id, setId] = useState('');
  const vms = vmsFor(device).toSorted((a, b) => a.name.localeCompare(b.name));
  const vm = vms.find((one) => one.id === id);
  return (
    <FormPanel
      title={`Assign USB device ${device.name}`}
      command={vm && vmCommand('vm set', vm, { usb: device.name })}
      submitLabel="Assign"
      isBlocked={!vm}
      onSubmit={() => assign(vm, device.name)}
    >
      <Loaded query={vmStore.value}>
        {() =>
          vms.length === 0 ? (
            <p>The project {device.project} has no VM in this cluster that can get the device.</p>
          ) : (
            <SelectField
              label="VM"
              value={id}
              onChange={setId}
              choices={[['', 'Choose a VM'], ...vms.map((one): Choice<string> => [one.id, one.name])]}
              help={FIRST_DEVICE}
            />
          )
        }
      </Loaded>
    </FormPanel>
  );
}

export function AddUsbPanel({ vm }: { vm: Vm }): VNode {
  const [chosen, setChosen] = useState('');
  const query = useQuery(vm.project, (signal) => list('/v1/usb-devices', { project: vm.project, signal }));
  const free = (query.data ?? []).filter((device) => !device.vm).map((device) => device.name);
  // If another VM takes the chosen device, the form must not switch to a different one.
  const name = free.find((one) => one === chosen);
  return (
    <FormPanel
      title={`Add USB device to ${fullName(vm)}`}
      command={name && vmCommand('vm set', vm, { usb: name })}
      submitLabel="Add"
      isBlocked={!name}
      onSubmit={() => assign(vm, name)}
    >
      <Loaded query={query}>
        {() =>
          free.length === 0 ? (
            <p>
              The project {vm.project} has no unassigned device. An administrator can name one under{' '}
              <a href={href(['usb'])}>USB devices</a>.
            </p>
          ) : (
            <SelectField
              label="Device"
              value={name ?? ''}
              onChange={setChosen}
              choices={[['', 'Choose a device'], ...choicesOf(free)]}
              help={FIRST_DEVICE}
            />
          )
        }
      </Loaded>
    </FormPanel>
  );
}

export function RemoveUsbPanel({ vm, name }: { vm: Vm; name: string }): VNode {
  return (
    <ConfirmPanel
      action={`Remove ${name} from ${fullName(vm)}`}
      command={vmCommand('vm set', vm, { 'remove-usb': name })}
      notice={`Removed USB device ${name} from ${fullName(vm)}.`}
      request={() => write('patch', '/v1/vms/{vm}', { path: { vm: vm.id }, body: { remove_usb: [name] } })}
    >
      <p>The guest loses the device at once, as if you unplugged it. If it is a disk, unmount it in the guest first.</p>
    </ConfirmPanel>
  );
}
