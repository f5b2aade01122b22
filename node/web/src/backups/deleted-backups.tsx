import type { VNode } from 'preact';
import { list, write } from '../api/client';
import type { Backup } from '../api/types';
import { useQuery } from '../live/query';
import { may } from '../session/session';
import { panelHref, param } from '../shell/router';
import { holm } from '../text/command';
import { moment } from '../text/units';
import { Badge } from '../widgets/badge';
import { ConfirmPanel } from '../widgets/confirm-panel';
import { Loaded } from '../widgets/page';
import { Time } from '../widgets/prose';
import { SearchedTable } from '../widgets/searched-table';
import { RowAction } from '../widgets/table';
import { ofBackup, referenceOf } from './backup-panels';

function subjectOf({ project, vm, volume }: Backup): string {
  if (volume) return `volume ${project}/${volume}`;
  return vm ? `${project}/${vm}` : 'the cluster state';
}

function described(backup: Backup): string {
  return `the backup of ${subjectOf(backup)} from ${moment(backup.taken_at)}`;
}

/** The backups in their grace period. `filter` holds the options of the request. */
export function DeletedBackups({ filter }: { filter: { project?: string; query?: object } }): VNode {
  const query = useQuery(
    JSON.stringify(filter),
    (signal) => list('/v1/backups', { ...filter, query: { ...filter.query, deleted: true }, signal }),
    { gapMs: 500 },
  );
  const canChange = may('POST /v1/backups/{backup}/undelete');
  const chosen = query.data?.find((backup) => referenceOf(backup) === param('on'));
  return (
    <>
      <p class="muted">
        {canChange ? 'You' : 'An administrator'} can bring a backup back until its grace period ends. If the store is
        full, Holm removes the oldest ones earlier. A prune that you request removes the deleted ones at once.
      </p>
      <Loaded query={query}>
        {(backups) =>
          backups.length === 0 ? (
            <p class="card padded muted">No backups are in their grace period.</p>
          ) : (
            <SearchedTable
              label="Expired and deleted backups"
              rows={backups.toSorted((a, b) => b.taken_at.localeCompare(a.taken_at))}
              rowKey={referenceOf}
              searchText={(backup) => `${subjectOf(backup)} ${moment(backup.taken_at)} ${backup.repository}`}
              columns={[
                { title: 'Backup of', cell: (backup) => <span class="name">{subjectOf(backup)}</span> },
                { title: 'Taken', cell: ({ taken_at }) => <Time at={taken_at} /> },
                {
                  title: 'State',
                  cell: ({ removal, damage }) => (
                    <>
                      {removal && <Badge label={removal.cause} tone="neutral" />}{' '}
                      {damage && <Badge label="damaged" tone="bad" />}
                    </>
                  ),
                },
                { title: 'Repository', cell: ({ repository }) => repository },
                {
                  title: 'Recoverable until',
                  cell: ({ removal }) => removal && <Time at={removal.recoverable_until} />,
                },
                canChange && {
                  title: '',
                  cell: (backup) => (
                    <RowAction
                      verb="Bring back"
                      name={described(backup)}
                      href={panelHref('undelete', referenceOf(backup))}
                    />
                  ),
                },
              ]}
            />
          )
        }
      </Loaded>
      {canChange && chosen && param('do') === 'undelete' && (
        <ConfirmPanel
          action="Bring back"
          command={holm('backup undelete', [referenceOf(chosen)])}
          notice={`Brought back ${described(chosen)}.`}
          request={() => write('post', '/v1/backups/{backup}/undelete', ofBackup(chosen))}
        >
          <p>
            Holm lists {described(chosen)} again, so that you can restore it. The backup then stays until an
            administrator deletes it.
          </p>
        </ConfirmPanel>
      )}
    </>
  );
}
