import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { write } from '../api/client';
import type { Image, QueuedImage } from '../api/types';
import { homeProject } from '../session/session';
import { notify } from '../shell/notices';
import { holm } from '../text/command';
import { changesOf, changeWords, type Pair } from '../text/pairs';
import { NameField } from '../widgets/fields';
import { PairsField } from '../widgets/pairs-field';
import { FormPanel } from '../widgets/panel';
import { ProjectField } from '../widgets/project-field';

const EXAMPLES =
  'For example, `holm:min_memory_mib` refuses VMs with less memory. With `holm:shared=true`, an administrator lets all projects use the image and read its data.';

interface EditImagePanelProps {
  image: Image | QueuedImage;
  isQueued?: boolean;
}

export function EditImagePanel({ image, isQueued }: EditImagePanelProps): VNode {
  const { id, project } = image;
  const [before] = useState({ name: image.name, properties: Object.entries(image.properties ?? {}) });
  const [name, setName] = useState(before.name);
  const [properties, setProperties] = useState<Pair[]>(before.properties);
  const body = { name: name === before.name ? undefined : name, properties: changesOf(before.properties, properties) };
  const property = changeWords(body.properties);

  async function submit(): Promise<undefined> {
    const request = { path: { image: id }, project, body };
    const saved = await (isQueued
      ? write('patch', '/v1/queued-images/{image}', request)
      : write('patch', '/v1/images/{image}', request));
    notify(`Saved image ${saved.name}.`);
  }

  return (
    <FormPanel
      title={`Edit image ${before.name}`}
      command={holm('image set', [image.name], { name: body.name, property, project })}
      submitLabel="Save"
      isBlocked={body.name === undefined && property.length === 0}
      onSubmit={submit}
    >
      <NameField value={name} onChange={setName} />
      <PairsField
        label="Properties"
        value={properties}
        onChange={setProperties}
        help={`${EXAMPLES} Existing VMs keep the properties that they were created with.`}
      />
    </FormPanel>
  );
}

export function QueueImagePanel(): VNode {
  const [name, setName] = useState('');
  const [project, setProject] = useState(homeProject());
  const [pairs, setPairs] = useState<Pair[]>([]);
  const properties = Object.fromEntries(pairs.filter(([key]) => key !== ''));

  async function submit(): Promise<undefined> {
    await write('post', '/v1/queued-images', { project, body: { name, properties } });
    notify(`Queued image ${name}.`);
  }

  return (
    <FormPanel
      title="Queue image"
      command={holm('image queue', [name || 'NAME'], { property: changeWords(properties), project })}
      submitLabel="Queue image"
      onSubmit={submit}
    >
      <p class="muted">This reserves a name and an id for an image whose file you upload later.</p>
      <NameField value={name} onChange={setName} />
      <ProjectField value={project} onChange={setProject} />
      <PairsField label="Properties" value={pairs} onChange={setPairs} help={EXAMPLES} />
    </FormPanel>
  );
}
