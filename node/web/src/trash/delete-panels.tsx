import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { write } from '../api/client';
import type { TrashItem } from '../api/types';
import { currentUser } from '../session/session';
import { notify } from '../shell/notices';
import { holm } from '../text/command';
import { count, gibibytes, listed } from '../text/units';
import { Callout } from '../widgets/callout';
import { DeletePanel } from '../widgets/delete-panel';
import { choicesOf, SelectField } from '../widgets/fields';
import { FormPanel } from '../widgets/panel';

export function DeleteItemPanel({ item }: { item: TrashItem }): VNode {
  const { id, name, project, size_gib } = item;
  return (
    <DeletePanel
      noun="item"
      name={name}
      cost={`This permanently deletes the disks (${gibibytes(size_gib)}) and snapshots in this item. You cannot undo it.${doubtAbout(item)}`}
      command={holm('trash empty', [id], { project })}
      request={() => write('delete', '/v1/trash/{item}', { path: { item: id }, project })}
    />
  );
}

function doubtAbout({ cause, held_by_rollout, is_kept }: TrashItem): string {
  if (held_by_rollout) return ` Rollout ${held_by_rollout} is open, and its undo needs these disks.`;
  if (cause === 'lost') return ' The cluster had no record of this item, so it may be the only copy of a disk.';
  return is_kept ? ' This item may be the only copy of a disk.' : '';
}

export function EmptyTrashPanel({ items }: { items: TrashItem[] }): VNode {
  // Empty for all projects.
  const [project, setProject] = useState(currentUser().project ?? '');
  const [projects] = useState(() => [...new Set(items.flatMap((item) => item.project || []))].sort());
  // An item without an owner is in the trash of every project.
  const chosen = items.filter((item) => !project || !item.project || item.project === project);
  // A cell before 0.7.0 does not report `is_kept`.
  const isKept = (item: TrashItem): boolean =>
    item.is_kept || item.cause === 'lost' || item.status === 'restoring' || (project !== '' && !item.project);
  const doomed = chosen.filter((item) => !isKept(item));
  const kept = chosen.filter((item) => !doomed.includes(item));
  const names = (some: TrashItem[]): string => listed(some.map((item) => item.name));

  async function submit(): Promise<undefined> {
    const { deleted, warnings } = await write('delete', '/v1/trash', { project, query: { all_projects: !project } });
    notify(`Deleting ${count(deleted.length, 'item')} from the trash.`, warnings);
  }

  return (
    <FormPanel
      title="Empty the trash?"
      isConfirmation
      isDestructive
      command={holm('trash empty', [], { 'all-projects': !project, project })}
      submitLabel="Empty trash"
      isBlocked={doomed.length === 0}
      onSubmit={submit}
    >
      {projects.length > 1 && (
        <SelectField
          label="Project"
          value={project}
          onChange={setProject}
          choices={[['', 'All projects'], ...choicesOf(projects)]}
        />
      )}
      {doomed.length > 0 && (
        <Callout
          tone="bad"
          text={`This permanently deletes ${count(doomed.length, 'item')}: ${names(doomed)}. You cannot undo it.`}
        />
      )}
      {kept.length > 0 && (
        <Callout
          tone="warn"
          title={`${count(kept.length, 'item')} will be kept`}
          text={`Holm keeps items that are being restored, are held by a rollout, may be the only copy of a disk or belong to no project: ${names(kept)}.`}
        />
      )}
    </FormPanel>
  );
}
