import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { write } from '../api/client';
import type { Vm } from '../api/types';
import { notify } from '../shell/notices';
import { fullName, vmCommand } from '../vms/vm-state';
import { CheckField } from '../widgets/fields';
import { FormPanel } from '../widgets/panel';
import { SCREEN_HELP, SCREEN_LABEL } from './state';

export function ScreenPanel({ vm }: { vm: Vm }): VNode {
  const [screen, setScreen] = useState(Boolean(vm.screen));
  async function submit(): Promise<undefined> {
    const { warnings } = await write('patch', '/v1/vms/{vm}', { path: { vm: vm.id }, body: { screen } });
    notify(`Saved ${fullName(vm)}.`, warnings);
  }
  return (
    <FormPanel
      title={`Screen of ${fullName(vm)}`}
      command={vmCommand('vm set', vm, { screen: String(screen) })}
      submitLabel="Save"
      isBlocked={screen === Boolean(vm.screen)}
      onSubmit={submit}
    >
      <CheckField label={SCREEN_LABEL} value={screen} onChange={setScreen} help={SCREEN_HELP} />
      <p>
        The change takes effect when you next start or reboot the VM in Holm. The serial console works in both cases.
      </p>
    </FormPanel>
  );
}
