// Forms that make something new from the disks of a VM.

import type { VNode } from 'preact';
import { write } from '../api/client';
import type { Vm } from '../api/types';
import { holm } from '../text/command';
import { fullName, operandOf, vmCommand } from '../vms/vm-state';
import { Callout } from '../widgets/callout';
import { useDraft } from '../widgets/draft';
import { CheckField, choicesOf, NameField, SelectField } from '../widgets/fields';
import { FormPanel } from '../widgets/panel';

function SnapshotField({ vm, ...field }: { vm: Vm; value: string; onChange: (snapshot: string) => void }): VNode {
  const help =
    vm.power === 'on' && !field.value ? 'The guest may be paused briefly while Holm copies its disks.' : undefined;
  return (
    <SelectField
      label="Copy from"
      {...field}
      help={help}
      choices={[['', 'The present disks'], ...choicesOf(vm.snapshots ?? [])]}
    />
  );
}

export function ClonePanel({ vm }: { vm: Vm }): VNode {
  const {
    values: { name, snapshot, stopped },
    bind,
  } = useDraft({ name: `${vm.name.slice(0, 58)}-copy`, snapshot: '', stopped: false });
  async function submit(): Promise<undefined> {
    await write('post', '/v1/vms/{vm}/clone', {
      path: { vm: vm.id },
      body: { name, snapshot: snapshot || undefined, stopped },
    });
  }
  return (
    <FormPanel
      title={`Clone ${fullName(vm)}`}
      command={vmCommand('vm clone', vm, { snapshot, stopped }, [name || 'NAME'])}
      submitLabel="Clone"
      onSubmit={submit}
    >
      <NameField {...bind('name')} />
      <SnapshotField vm={vm} {...bind('snapshot')} />
      <CheckField label="Leave the clone off" {...bind('stopped')} />
      <p class="muted">The clone is on the same node. It gets its own addresses, and no published ports.</p>
    </FormPanel>
  );
}

export function ImagePanel({ vm }: { vm: Vm }): VNode {
  const {
    values: { name, snapshot },
    bind,
  } = useDraft({ name: `${vm.name.slice(0, 57)}-image`, snapshot: '' });
  async function submit(): Promise<undefined> {
    await write('post', '/v1/vms/{vm}/image', {
      path: { vm: vm.id },
      body: { name, snapshot: snapshot || undefined },
    });
  }
  return (
    <FormPanel
      title={`Create an image from ${fullName(vm)}`}
      command={holm('image create', [name || 'NAME'], { vm: operandOf(vm), snapshot, project: vm.project })}
      submitLabel="Create image"
      onSubmit={submit}
    >
      <NameField {...bind('name')} />
      <SnapshotField vm={vm} {...bind('snapshot')} />
      <Callout
        tone="warn"
        text="The image contains the root disk with the guest's passwords and keys. Everyone who can use the image can read them."
      />
    </FormPanel>
  );
}
