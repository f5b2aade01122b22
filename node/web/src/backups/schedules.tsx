import type { VNode } from 'preact';
import { write } from '../api/client';
import type { BackupRepository, BackupSchedule } from '../api/types';
import { may } from '../session/session';
import { panelHref, panelTarget, param } from '../shell/router';
import { holm } from '../text/command';
import { isId } from '../text/plain-words';
import { listed } from '../text/units';
import { Callout } from '../widgets/callout';
import { ConfirmPanel } from '../widgets/confirm-panel';
import { DeletePanel } from '../widgets/delete-panel';
import { ButtonLink, Section } from '../widgets/page';
import { Time } from '../widgets/prose';
import { RowAction, Table } from '../widgets/table';
import { writableNames } from './repository-state';
import { SchedulePanel } from './schedule-panel';

function scope({ vms, project }: BackupSchedule): string {
  if (vms.length > 0)
    return listed(
      vms.map((vm) => (isId(vm) ? 'a deleted VM' : vm)),
      4,
    );
  return project ? `All of project ${project}` : 'All';
}

function kept({ keep: { last, daily, weekly, monthly } }: BackupSchedule): string {
  return Object.entries({ newest: last, daily, weekly, monthly })
    .flatMap(([kind, amount]) => (amount ? `${amount} ${kind}` : []))
    .join(', ');
}

export function Schedules({
  schedules,
  repositories,
}: {
  schedules: BackupSchedule[];
  repositories: BackupRepository[];
}): VNode {
  const names = writableNames(repositories);
  const canChange = may('POST /v1/backup-schedules');
  const canCreate = canChange && names.length > 0;
  const [run, edited, doomed] = ['run-schedule', 'edit-schedule', 'delete-schedule'].map(
    (form) => canChange && panelTarget(form, schedules),
  );
  const runNow = async (schedule: string): Promise<undefined> => {
    await write('post', '/v1/backup-schedules/{schedule}/run', { path: { schedule } });
  };
  return (
    <Section
      title="Schedules"
      actions={canCreate && <ButtonLink href={panelHref('create-schedule')} label="Create schedule" />}
    >
      {schedules.map(
        ({ id, name, warnings = [] }) =>
          warnings.length > 0 && (
            <Callout key={id} tone="warn" title={`Schedule ${name} needs attention`} text={warnings} />
          ),
      )}
      {schedules.length === 0 ? (
        <p class="card padded muted">No schedules.</p>
      ) : (
        <Table
          label="Schedules"
          rows={schedules}
          rowKey={({ id }) => id}
          columns={[
            {
              title: 'Name',
              cell: ({ name, repository }) => (
                <>
                  <span class="name">{name}</span>
                  <p class="muted">to {repository}</p>
                </>
              ),
            },
            { title: 'VMs', cell: scope },
            {
              title: 'Daily at',
              cell: ({ at, time_zone }) => (
                <>
                  {at.join(', ')} <span class="muted">{time_zone}</span>
                </>
              ),
            },
            { title: 'Keeps', cell: kept },
            {
              title: 'Next run',
              cell: ({ retry_at, next_run_at }) =>
                retry_at ? (
                  <span class="warn toned">
                    Retry on <Time at={retry_at} />
                  </span>
                ) : (
                  next_run_at && <Time at={next_run_at} />
                ),
            },
            canChange && {
              title: '',
              cell: ({ id, name }) => (
                <>
                  <RowAction verb="Run now" name={name} href={panelHref('run-schedule', id)} />
                  <RowAction verb="Edit" name={name} href={panelHref('edit-schedule', id)} />
                  <RowAction verb="Delete" name={name} href={panelHref('delete-schedule', id)} />
                </>
              ),
            },
          ]}
        />
      )}
      {canCreate && param('do') === 'create-schedule' && (
        <SchedulePanel repositories={names} taken={schedules.map(({ name }) => name)} />
      )}
      {edited && <SchedulePanel key={edited.id} repositories={names} present={edited} />}
      {run && (
        <ConfirmPanel
          action={`Run ${run.name}`}
          command={holm('backup schedule run', [run.name])}
          request={() => runNow(run.id)}
        >
          <p>Holm backs up the VMs of this schedule now. Running guests may be paused briefly.</p>
        </ConfirmPanel>
      )}
      {doomed && (
        <DeletePanel
          noun="schedule"
          name={doomed.name}
          cost="Its VMs are no longer backed up by it. Its backups stay, and no longer expire."
          command={holm('backup schedule delete', [doomed.name])}
          request={() => write('delete', '/v1/backup-schedules/{schedule}', { path: { schedule: doomed.id } })}
        />
      )}
    </Section>
  );
}
