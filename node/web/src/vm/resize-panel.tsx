import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { write } from '../api/client';
import type { Vm } from '../api/types';
import { notify } from '../shell/notices';
import { parseGibibytes, parseMemory } from '../text/sizes';
import { sizeArgument } from '../text/units';
import { SizeFields, type Sizes } from '../vms/size-fields';
import { fullName, sizeOf, vmCommand } from '../vms/vm-state';
import { Callout } from '../widgets/callout';
import { CheckField } from '../widgets/fields';
import { FormPanel } from '../widgets/panel';

export function ResizePanel({ vm }: { vm: Vm }): VNode {
  const [before] = useState(vm.flavor);
  const [sizes, setSizes] = useState<Sizes>({
    vcpus: String(before.vcpus),
    memory: sizeArgument(before.memory_mib),
    disk: before.disk_gib > 0 ? String(before.disk_gib) : '',
  });
  const [restart, setRestart] = useState(false);
  const changed = (wanted: number | undefined, old: number): number | undefined =>
    wanted && wanted !== old ? wanted : undefined;
  const vcpus = changed(Number(sizes.vcpus), before.vcpus);
  const memoryMib = changed(parseMemory(sizes.memory), before.memory_mib);
  const diskGib = changed(parseGibibytes(sizes.disk), before.disk_gib);
  const command = vmCommand('vm resize', vm, {
    vcpus,
    memory: memoryMib && sizeArgument(memoryMib),
    disk: diskGib && `${diskGib}G`,
    restart,
  });

  async function submit(): Promise<undefined> {
    const body = { vcpus, memory_mib: memoryMib, disk_gib: diskGib, restart };
    const { warnings } = await write('post', '/v1/vms/{vm}/resize', { path: { vm: vm.id }, body });
    notify(`Resizing ${fullName(vm)}.`, warnings);
  }

  return (
    <FormPanel
      title={`Resize ${fullName(vm)}`}
      command={command}
      submitLabel="Resize"
      isBlocked={!(vcpus || memoryMib || diskGib)}
      onSubmit={submit}
    >
      <p class="muted">Now: {sizeOf(vm)}</p>
      <SizeFields sizes={sizes} minDiskGib={before.disk_gib} onChange={(change) => setSizes({ ...sizes, ...change })} />
      {diskGib && <Callout tone="warn" text="A disk can only grow. You cannot make it smaller again." />}
      {vm.power === 'on' && (
        <CheckField
          label="Reboot if necessary"
          value={restart}
          onChange={setRestart}
          help="Otherwise, a change that the running guest cannot take waits for its next reboot."
        />
      )}
    </FormPanel>
  );
}
