import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { write } from '../api/client';
import type { Flavor } from '../api/types';
import { notify } from '../shell/notices';
import { holm } from '../text/command';
import { changesOf, changeWords, type Pair } from '../text/pairs';
import { parseGibibytes, parseMemory } from '../text/sizes';
import { sizeArgument } from '../text/units';
import { SizeFields } from '../vms/size-fields';
import { useDraft } from '../widgets/draft';
import { NameField } from '../widgets/fields';
import { PairsField } from '../widgets/pairs-field';
import { FormPanel } from '../widgets/panel';

const HELP = 'Requirements for the node, for example `hw:cpu_policy` with the value `dedicated`.';

export function CreateFlavorPanel(): VNode {
  const { values, edit, bind } = useDraft({ name: '', vcpus: '2', memory: '2G', disk: '20', specs: [] as Pair[] });
  const [vcpus, memoryMib, diskGib] = [Number(values.vcpus), parseMemory(values.memory), parseGibibytes(values.disk)];
  const specs = Object.fromEntries(values.specs.filter(([key]) => key !== ''));
  async function submit(): Promise<undefined> {
    const { warnings } = await write('post', '/v1/flavors', {
      body: { name: values.name, vcpus, memory_mib: memoryMib ?? 0, disk_gib: diskGib, extra_specs: specs },
    });
    notify(`Created flavor ${values.name}.`, warnings);
  }
  return (
    <FormPanel
      title="Create flavor"
      submitLabel="Create flavor"
      onSubmit={submit}
      command={holm('flavor create', [values.name || 'NAME'], {
        vcpus,
        memory: memoryMib ? sizeArgument(memoryMib) : 'SIZE',
        disk: diskGib === undefined ? 'SIZE' : `${diskGib}G`,
        'extra-spec': changeWords(specs),
      })}
    >
      <NameField {...bind('name')} />
      <SizeFields sizes={values} onChange={edit} isDiskRequired />
      <PairsField label="Extra specs" {...bind('specs')} help={HELP} />
    </FormPanel>
  );
}

export function EditFlavorPanel({ flavor: { id, name, extra_specs } }: { flavor: Flavor }): VNode {
  const [before] = useState(Object.entries(extra_specs));
  const [specs, setSpecs] = useState<Pair[]>(before);
  const changes = changesOf(before, specs);
  async function submit(): Promise<undefined> {
    notify(
      `Saved flavor ${name}.`,
      (await write('patch', '/v1/flavors/{flavor}', { path: { flavor: id }, body: { extra_specs: changes } })).warnings,
    );
  }
  return (
    <FormPanel
      title={`Edit flavor ${name}`}
      command={holm('flavor set', [name], { 'extra-spec': changeWords(changes) })}
      submitLabel="Save"
      isBlocked={Object.keys(changes).length === 0}
      onSubmit={submit}
    >
      <PairsField
        label="Extra specs"
        value={specs}
        onChange={setSpecs}
        help={`${HELP} Existing VMs keep theirs. The sizes of a flavor cannot change.`}
      />
    </FormPanel>
  );
}
