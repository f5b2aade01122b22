import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { list, write } from '../api/client';
import { asProblem } from '../api/problem';
import type { BackupSchedule } from '../api/types';
import { useQuery } from '../live/query';
import { notify, notifyProblem } from '../shell/notices';
import { holm } from '../text/command';
import { exactDuration, parseSeconds } from '../text/durations';
import { isId } from '../text/plain-words';
import { count } from '../text/units';
import { words } from '../text/words';
import { Callout } from '../widgets/callout';
import { useDraft } from '../widgets/draft';
import { CheckField, choicesOf, NameField, SelectField, TextField } from '../widgets/fields';
import { FormPanel } from '../widgets/panel';
import { localTimeZone, RepositoryField } from './repository-state';

const KINDS = { last: 'Newest', daily: 'Daily', weekly: 'Weekly', monthly: 'Monthly' } as const;
type Kind = keyof typeof KINDS;
const DEFAULT_KEEP: BackupSchedule['keep'] = { last: 0, daily: 14, weekly: 0, monthly: 6 };

interface SchedulePanelProps {
  repositories: string[];
  /** The schedule to replace. */
  present?: BackupSchedule;
  taken?: string[];
}

export function SchedulePanel({ repositories, present, taken = [] }: SchedulePanelProps): VNode {
  const projects =
    useQuery('projects', (signal) => list('/v1/projects', { signal })).data?.map(({ name }) => name) ?? [];
  const [before] = useState(present);
  const kept = (kind: Kind): string => String((before?.keep ?? DEFAULT_KEEP)[kind] ?? 0);
  // A schedule lists a deleted VM by its id.
  const deleted = before?.vms.filter(isId) ?? [];
  const drillEveryS = before?.drill_every_s ?? 7 * 86_400;
  const { values, bind } = useDraft({
    name: before?.name ?? (taken.includes('daily') ? '' : 'daily'),
    repository: before?.repository ?? repositories[0] ?? '',
    times: before?.at.join(', ') ?? '02:00',
    timeZone: before?.time_zone ?? localTimeZone(),
    project: before?.project ?? '',
    vms: before?.vms.filter((vm) => !isId(vm)).join(', ') ?? '',
    keepsDeleted: deleted.length > 0,
    last: kept('last'),
    daily: kept('daily'),
    weekly: kept('weekly'),
    monthly: kept('monthly'),
    drill: drillEveryS === 0 ? 'off' : exactDuration(drillEveryS),
    runsNow: !before,
  });
  const { name, repository, project } = values;
  const at = words(values.times).map((time) => time.padStart(5, '0'));
  const keep = {
    last: Number(values.last),
    daily: Number(values.daily),
    weekly: Number(values.weekly),
    monthly: Number(values.monthly),
  };
  const kinds = Object.keys(KINDS) as Kind[];
  const drillS = /^\s*off\s*$/i.test(values.drill) ? 0 : parseSeconds(values.drill);
  const vms = [...words(values.vms), ...(values.keepsDeleted ? deleted : [])];
  const keepsFewer = before && kinds.some((kind) => keep[kind] < (before.keep[kind] ?? 0));

  async function submit(): Promise<undefined> {
    const unchanged = { check_bytes: before?.check_bytes, max_pause_s: before?.max_pause_s, replace: Boolean(before) };
    const body = {
      name,
      repository,
      at,
      time_zone: values.timeZone,
      project: project || undefined,
      vms,
      keep,
      drill_every_s: drillS,
      ...unchanged,
    };
    const saved = await write('post', '/v1/backup-schedules', { project: project || undefined, body });
    notify(`Saved schedule ${name}.`, saved.warnings);
    // The schedule exists, so a failure must not keep its form open.
    if (values.runsNow)
      await write('post', '/v1/backup-schedules/{schedule}/run', { path: { schedule: saved.id } }).catch((error) =>
        notifyProblem(`Cannot run ${name} now.`, asProblem(error)),
      );
  }

  const create = holm('backup schedule create', [name || 'NAME'], {
    repository,
    at,
    'time-zone': values.timeZone,
    'only-project': project,
    vm: vms,
    project,
    ...Object.fromEntries(kinds.map((kind) => [`keep-${kind}`, keep[kind] || undefined])),
    'drill-every': drillS ? exactDuration(drillS).replace(' ', '') : undefined,
    'no-drills': drillS === 0,
    'check-read': before?.check_bytes,
    'max-pause': before && `${before.max_pause_s}s`,
    replace: Boolean(before),
  });
  return (
    <FormPanel
      title={before ? `Edit schedule ${name}` : 'Create schedule'}
      command={values.runsNow ? `${create}\n${holm('backup schedule run', [name || 'NAME'])}` : create}
      submitLabel={before ? 'Save' : 'Create schedule'}
      isDestructive={keepsFewer}
      onSubmit={submit}
    >
      {!before && <NameField {...bind('name')} />}
      <RepositoryField names={repositories} {...bind('repository')} />
      <div class="field-row">
        <TextField
          label="Daily at"
          required
          {...bind('times')}
          help="For example, `02:00, 14:00`."
          error={
            at.every((time) => /^([01]\d|2[0-3]):[0-5]\d$/.test(time))
              ? undefined
              : 'Write each time as `02:00` or `14:30`.'
          }
        />
        <TextField label="Time zone" required {...bind('timeZone')} />
      </div>
      {projects.length > 1 && (
        <SelectField label="Project" {...bind('project')} choices={[['', 'All projects'], ...choicesOf(projects)]} />
      )}
      <TextField
        label="VMs"
        {...bind('vms')}
        placeholder={values.keepsDeleted ? 'No others' : 'All, including new ones'}
        help="To back up only some VMs, separate their names with commas."
      />
      {deleted.length > 0 && (
        <CheckField label={`Keep ${count(deleted.length, 'deleted VM')} in the schedule`} {...bind('keepsDeleted')} />
      )}
      <fieldset class="pairs">
        <legend>Backups to keep</legend>
        <div class="field-row">
          {kinds.map((kind) => (
            <TextField key={kind} label={KINDS[kind]} type="number" min={0} required {...bind(kind)} />
          ))}
        </div>
        <p class="muted">
          Holm keeps the last backup of that many days, weeks and months. It also keeps that many of the newest.
        </p>
      </fieldset>
      {keepsFewer && (
        <Callout
          tone="bad"
          text="The backups that these numbers no longer cover expire. Holm permanently deletes them after the grace period of the repository."
        />
      )}
      <TextField
        label="Drill every"
        {...bind('drill')}
        error={drillS === undefined ? 'Enter a duration such as `7 d`, or `off`.' : undefined}
        help="A drill restores one backup to a temporary VM, and checks that it boots."
      />
      {!before && <CheckField label="Make the first backup now" {...bind('runsNow')} />}
    </FormPanel>
  );
}
