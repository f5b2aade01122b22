import type { VNode } from 'preact';
import { list } from '../api/client';
import type { BackupRepository, BackupSchedule } from '../api/types';
import { useQuery } from '../live/query';
import { everyProject, may } from '../session/session';
import { href, panelHref, param } from '../shell/router';
import { OnlyTopHint } from '../shell/site-hints';
import { Callout } from '../widgets/callout';
import { ButtonLink, CreateLink, Empty, Loaded, Page } from '../widgets/page';
import { BackUpPanel } from './backup-panels';
import { Coverage } from './coverage';
import { DeletedBackups } from './deleted-backups';
import { RestoreSitePanel } from './lost-vms';
import { Repositories } from './repositories';
import { useRepositories } from './repository-state';
import { RepositoryWarnings } from './repository-warnings';
import { Schedules } from './schedules';
import { VmBackups } from './vm-backups';

/** `path` is empty, `deleted`, or the project and the name of a deleted VM. */
export function BackupsPage({ path: [project, name] }: { path: string[] }): VNode {
  if (project === 'deleted' && !name)
    return (
      <Page title="Expired and deleted backups" parent={{ label: 'Backups', href: href(['backups']) }}>
        <DeletedBackups filter={everyProject()} />
      </Page>
    );
  if (!project || !name) return <AllBackups />;
  return (
    <Page
      title={name}
      parent={{ label: 'Backups', href: href(['backups']) }}
      summary="The backups of a VM that was deleted"
    >
      <VmBackups project={project} name={name} />
    </Page>
  );
}

function AllBackups(): VNode {
  const seesCluster = may('GET /v1/backup-repositories');
  const repositories = useRepositories();
  const schedules = useQuery(seesCluster ? 'schedules' : null, (signal) => list('/v1/backup-schedules', { signal }));
  const names = repositories.data?.map(({ name }) => name) ?? [];
  const canRestore = may('POST /v1/site-restores') && (names.length > 0 || !seesCluster);
  const canBackUp = may('POST /v1/backup-schedules') && repositories.data?.some(({ read_only }) => !read_only);
  return (
    <Page
      title="Backups"
      summary="Encrypted copies of your VMs, stored outside the cluster"
      actions={
        <>
          {repositories.data?.some(({ deleted_backups }) => deleted_backups) && (
            <ButtonLink href={href(['backups', 'deleted'])} label="Expired and deleted" />
          )}
          {canRestore && <ButtonLink href={panelHref('restore-site')} label="Restore all lost VMs" />}
          {canBackUp && <ButtonLink href={panelHref('back-up')} label="Back up all VMs now" />}
        </>
      }
    >
      <OnlyTopHint what="backups" />
      {seesCluster ? (
        <Loaded query={schedules.data ? repositories : { problem: schedules.problem }}>
          {(all) => (
            <>
              {all.map((one) => (
                <RepositoryWarnings key={one.id} repository={one} />
              ))}
              <NextStep repositories={all} schedules={schedules.data ?? []} />
              {schedules.data?.length ? <AlertsReminder /> : null}
              {all.length > 0 && <Coverage />}
              {all.length > 0 && <Schedules schedules={schedules.data ?? []} repositories={all} />}
              <Repositories repositories={all} hasSchedule={Boolean(schedules.data?.length)} />
            </>
          )}
        </Loaded>
      ) : (
        <Coverage />
      )}
      {canBackUp && param('do') === 'back-up' && <BackUpPanel />}
      {canRestore && param('do') === 'restore-site' && <RestoreSitePanel repositories={names} />}
    </Page>
  );
}

function AlertsReminder(): VNode | null {
  const { data: targets } = useQuery('alert-targets', (signal) => list('/v1/alert-targets', { signal }));
  return targets?.length === 0 ? (
    <Callout
      tone="info"
      text="Nobody is told if a backup fails. To get a message, add an alert target."
      actions={[{ label: 'Alerts', page: ['alerts'] }]}
    />
  ) : null;
}

function NextStep({
  repositories,
  schedules,
}: {
  repositories: BackupRepository[];
  schedules: BackupSchedule[];
}): VNode | null {
  const canChange = may('POST /v1/backup-repositories');
  if (repositories.length === 0) {
    return (
      <Empty
        icon="archive"
        title="This cluster makes no backups"
        text={`${canChange ? 'First' : 'An administrator must first'} add a repository, which is the place for the backups: a network share or an S3 bucket. Then create a schedule.`}
        action={canChange && <CreateLink href={panelHref('add-repository')} label="Add repository" />}
      />
    );
  }
  if (schedules.length > 0 || repositories.every(({ read_only }) => read_only)) return null;
  return (
    <Callout
      tone="warn"
      title="No backups are scheduled"
      text="Holm makes backups only on request until there is a schedule."
    >
      {canChange && (
        <p>
          <a href={panelHref('create-schedule')}>Schedule daily backups</a>
        </p>
      )}
    </Callout>
  );
}
