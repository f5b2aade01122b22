import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { write } from '../api/client';
import type { Vm } from '../api/types';
import { notify } from '../shell/notices';
import { changesOf, changeWords, type Pair } from '../text/pairs';
import { fullName, vmCommand } from '../vms/vm-state';
import { CheckField, TextField } from '../widgets/fields';
import { PairsField } from '../widgets/pairs-field';
import { FormPanel } from '../widgets/panel';

/** Sends only the fields that the user changed, so that another user's change to the others is kept. */
export function EditPanel({ vm }: { vm: Vm }): VNode {
  const [before] = useState({
    description: vm.description ?? '',
    tags: vm.tags ?? [],
    isProtected: vm.protected ?? false,
    metadata: Object.entries(vm.metadata ?? {}),
  });
  const [description, setDescription] = useState(before.description);
  const [tagText, setTagText] = useState(before.tags.join(' '));
  const [isProtected, setProtected] = useState(before.isProtected);
  const [pairs, setPairs] = useState<Pair[]>(before.metadata);
  const metadata = changesOf(before.metadata, pairs);
  const tags = [...new Set(tagText.split(/[\s,]+/).filter(Boolean))];
  const body = {
    description: description === before.description ? undefined : description,
    protected: isProtected === before.isProtected ? undefined : isProtected,
    add_tags: tags.filter((tag) => !before.tags.includes(tag)),
    remove_tags: before.tags.filter((tag) => !tags.includes(tag)),
    // A cell of an earlier release refuses this field, even if it is empty.
    metadata: Object.keys(metadata).length > 0 ? metadata : undefined,
  };
  const options = {
    // A list keeps an empty description, which removes the old one.
    description: body.description === undefined ? undefined : [body.description],
    tag: body.add_tags,
    untag: body.remove_tags,
    metadata: changeWords(metadata),
    protect: body.protected === true,
    unprotect: body.protected === false,
  };
  const command = vmCommand('vm set', vm, options);

  async function submit(): Promise<undefined> {
    notify(`Saved ${fullName(vm)}.`, (await write('patch', '/v1/vms/{vm}', { path: { vm: vm.id }, body })).warnings);
  }

  return (
    <FormPanel
      title={`Edit ${fullName(vm)}`}
      command={command}
      submitLabel="Save"
      isBlocked={command === vmCommand('vm set', vm)}
      onSubmit={submit}
    >
      <TextField label="Description" value={description} onChange={setDescription} isFirst />
      <TextField
        label="Tags"
        value={tagText}
        onChange={setTagText}
        help="Separate tags with spaces, for example `backup site=berlin`."
      />
      <PairsField
        label="Metadata"
        value={pairs}
        onChange={setPairs}
        help="Metadata is for your own use. The guest cannot read it."
      />
      <CheckField
        label="Protect this VM"
        value={isProtected}
        onChange={setProtected}
        help="Holm refuses requests that delete the VM or overwrite its disks."
      />
    </FormPanel>
  );
}
