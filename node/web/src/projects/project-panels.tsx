import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { write } from '../api/client';
import type { Project, Quota } from '../api/types';
import { notify } from '../shell/notices';
import { holm } from '../text/command';
import { useDraft } from '../widgets/draft';
import { NameField, TextField } from '../widgets/fields';
import { FormPanel } from '../widgets/panel';
import { type QuotaClass, quotaClasses } from './quota-classes';

/** Creates a project, or edits `present`. */
export function ProjectPanel({ present }: { present?: Project }): VNode {
  const {
    values: { name, description },
    bind,
  } = useDraft({ name: present?.name ?? '', description: present?.description ?? '' });
  async function submit(): Promise<undefined> {
    if (present) await write('patch', '/v1/projects/{project}', { path: { project: name }, body: { description } });
    else await write('post', '/v1/projects', { body: { name, description } });
    notify(`${present ? 'Saved' : 'Created'} project ${name}.`);
  }
  return (
    <FormPanel
      title={present ? `Edit project ${name}` : 'Create project'}
      submitLabel={present ? 'Save' : 'Create project'}
      onSubmit={submit}
      command={
        present
          ? holm('project set', [name], { description: [description] })
          : holm('project create', [name || 'NAME'], { description })
      }
    >
      {!present && <NameField {...bind('name')} />}
      <TextField label="Description" {...bind('description')} isFirst={Boolean(present)} />
    </FormPanel>
  );
}

/** Sends only the limits that the user edited. */
export function QuotaPanel({ project, classes }: { project: string; classes: Quota['classes'] }): VNode {
  const [edits, setEdits] = useState<Record<string, string>>({});
  const all = quotaClasses(Object.keys(classes));
  const edited = all.filter(({ key }) => key in edits);
  const textOf = ({ key, exact }: QuotaClass): string => {
    const limit = classes[key]?.limit;
    return edits[key] ?? (typeof limit === 'number' ? exact(limit) : '');
  };
  const limitOf = (one: QuotaClass): number | null | undefined =>
    textOf(one).trim() === '' ? null : one.parse(textOf(one));
  const word = (one: QuotaClass): string => {
    const limit = limitOf(one);
    return `${one.key}=${limit === null ? 'unlimited' : limit === undefined ? 'LIMIT' : one.exact(limit)}`;
  };

  async function submit(): Promise<undefined> {
    const limits = Object.fromEntries(edited.map((one) => [one.key, limitOf(one) ?? null]));
    await write('put', '/v1/quotas/{project}', { path: { project }, body: { limits } });
    notify(`Saved the quota of ${project}.`);
  }

  return (
    <FormPanel
      title={`Quota of ${project}`}
      command={holm('quota set', edited.map(word), { project })}
      submitLabel="Save"
      isBlocked={edited.length === 0}
      onSubmit={submit}
    >
      {all.map((one) => {
        const [limit, used] = [limitOf(one), classes[one.key]?.used ?? 0];
        const isSize = one.exact(1) !== '1';
        const effect =
          typeof limit !== 'number'
            ? ''
            : limit < used
              ? ' The project keeps what it has, but cannot add more.'
              : isSize
                ? ` The limit is ${one.format(limit)}.`
                : '';
        return (
          <TextField
            key={one.key}
            label={one.label}
            placeholder="No limit"
            value={textOf(one)}
            onChange={(text) => setEdits({ ...edits, [one.key]: text })}
            error={limit === undefined ? (isSize ? 'Write a size such as `32G`.' : 'Enter a whole number.') : undefined}
            help={`In use: ${one.format(used)}.${effect}`}
          />
        );
      })}
    </FormPanel>
  );
}
