import type { VNode } from 'preact';
import { list } from '../api/client';
import { useQuery } from '../live/query';
import { everyProject } from '../session/session';
import { href } from '../shell/router';
import { Badge } from '../widgets/badge';
import { Loaded, Section } from '../widgets/page';
import { Age, Prose } from '../widgets/prose';
import { SearchedTable } from '../widgets/searched-table';
import { projectColumn } from '../widgets/table';
import { type CoverageRow, coverageRows } from './coverage-rows';

/** The list of backups can be long, and every event causes another read. */
const GAP_MS = 2000;

function backupsHref({ project, name, status }: CoverageRow): string {
  return href(status ? ['vms', status.id, 'backups'] : ['backups', project, name]);
}

/** Each VM with its latest backup, including deleted VMs that still have one. */
export function Coverage(): VNode {
  const query = useQuery(
    'coverage',
    async (signal) => {
      const options = { ...everyProject(), signal };
      return coverageRows(...(await Promise.all([list('/v1/backup-status', options), list('/v1/backups', options)])));
    },
    { gapMs: GAP_MS },
  );
  return (
    <Section title="VMs">
      <Loaded query={query}>
        {(rows) =>
          rows.length === 0 ? (
            <p class="card padded muted">There are no VMs and no backups of VMs.</p>
          ) : (
            <SearchedTable
              label="Backups by VM"
              rows={rows}
              rowKey={({ project, name }) => `${project}/${name}`}
              searchText={({ project, name }) => `${project}/${name}`}
              columns={[
                {
                  title: 'VM',
                  cell: (row) => (
                    <>
                      <a class="name" href={backupsHref(row)}>
                        {row.name}
                      </a>{' '}
                      {!row.status && <Badge label="deleted" tone="neutral" />}
                      {row.status?.lost_disk_backup && <Badge label="earlier disk in a backup" tone="warn" />}
                      {row.status?.problems.map((problem) => (
                        <p key={problem} class="bad toned">
                          <Prose text={problem} />
                        </p>
                      ))}
                    </>
                  ),
                },
                projectColumn(rows),
                {
                  title: 'Last backup',
                  cell: ({ lastBackupAt }) =>
                    lastBackupAt ? <Age at={lastBackupAt} /> : <Badge label="none" tone="warn" />,
                },
                {
                  title: 'Schedule',
                  cell: ({ status }) => status && (status.schedules.join(', ') || <span class="muted">None</span>),
                },
                {
                  title: 'Last passed drill',
                  cell: ({ status }) =>
                    status &&
                    (status.last_drill_at ? <Age at={status.last_drill_at} /> : <span class="muted">None</span>),
                },
                {
                  title: '',
                  cell: (row) =>
                    row.lastBackupAt && (
                      <a class="button small" href={backupsHref(row)} aria-label={`Show backups of ${row.name}`}>
                        Show backups
                      </a>
                    ),
                },
              ]}
            />
          )
        }
      </Loaded>
    </Section>
  );
}
