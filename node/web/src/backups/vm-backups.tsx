import type { VNode } from 'preact';
import { list } from '../api/client';
import { cellHref } from '../api/remote';
import type { Backup, Vm } from '../api/types';
import { useQuery } from '../live/query';
import { currentUser, may } from '../session/session';
import { here, href, panelHref, param } from '../shell/router';
import { bytes, duration, moment } from '../text/units';
import { allows, vmCommand } from '../vms/vm-state';
import { Badge } from '../widgets/badge';
import { Callout } from '../widgets/callout';
import { Menu } from '../widgets/menu';
import { ButtonLink, Empty, Facts, Loaded, Section } from '../widgets/page';
import { Prose, Time } from '../widgets/prose';
import { SearchedTable } from '../widgets/searched-table';
import { RowAction } from '../widgets/table';
import { DeleteBackupPanel, DrillPanel, InheritPanel, referenceOf } from './backup-panels';
import { DeletedBackups } from './deleted-backups';
import { FilesPanel } from './files-panel';
import { RestoreBackupPanel } from './restore-panel';

export function BackupsTab({ vm }: { vm: Vm }): VNode {
  if (vm.cell)
    return (
      <Empty
        icon="archive"
        title={`Cell ${vm.cell} makes its own backups`}
        text="The top does not store them."
        action={
          <a class="button" href={`${cellHref(vm.cell)}vms/${vm.id}/backups`} target="_self">
            Show them in {vm.cell}
          </a>
        }
      />
    );
  return (
    <>
      <Schedule vm={vm} />
      <Pauses vm={vm} />
      <VmBackups project={vm.project} name={vm.name} vm={vm} />
      {may('POST /v1/backups') && allows(vm, 'backup') && (
        <p class="muted">
          <Prose
            text={`To get the disks as files for another hypervisor, run \`${vmCommand('vm export', vm, { to: 'DIR' })}\`.`}
          />
        </p>
      )}
    </>
  );
}

function expectedPause(seconds: Vm['expected_pause_s']): string {
  if (typeof seconds !== 'number') return 'Unknown';
  return seconds === 0 ? 'Less than 1 s per backup' : `About ${duration(seconds * 1000)} per backup`;
}

function Pauses({ vm: { disks, expected_pause_s, last_pause_ms } }: { vm: Vm }): VNode | null {
  if (!disks?.length) return null;
  return (
    <Facts
      facts={{
        'Expected pause': expectedPause(expected_pause_s),
        'Last pause':
          typeof last_pause_ms === 'number' && `${duration(last_pause_ms)}, for the latest backup or snapshot`,
      }}
    />
  );
}

function Schedule({ vm: { id, project } }: { vm: Vm }): VNode | null {
  const { data } = useQuery(
    id,
    async (signal) => (await list('/v1/backup-status', { project, signal })).find((one) => one.id === id),
    { gapMs: 2000 },
  );
  if (!data) return null;
  return (
    <>
      {data.problems.length > 0 && <Callout tone="bad" text={data.problems} />}
      {data.lost_disk_backup && (
        <Callout
          tone="warn"
          text={`The earlier root disk of this VM is in backup \`${data.lost_disk_backup.slice(0, 12)}\`. Later backups do not contain that disk.`}
        >
          <p>
            <a href={here({ show: undefined, q: data.lost_disk_backup.slice(0, 12) })}>Show that backup</a>
          </p>
        </Callout>
      )}
      {data.schedules.length > 0 ? (
        <Callout
          tone="info"
          text={`Scheduled by ${data.schedules.join(', ')}. ${data.last_drill_at ? `The last drill passed on ${moment(data.last_drill_at)}.` : 'No drill has passed since the VM was created or restored.'}`}
        />
      ) : (
        <Callout tone="warn" text="No schedule backs up this VM.">
          {may('POST /v1/backup-schedules') && (
            <p>
              <a href={href(['backups'])}>Set up backups</a>
            </p>
          )}
        </Callout>
      )}
    </>
  );
}

function State({ backup }: { backup: Backup }): VNode {
  const notes = [backup.damage, backup.freeze_problem, ...backup.left_out.map((item) => `Without ${item}`)].flatMap(
    (note) => note ?? [],
  );
  return (
    <>
      {backup.damage ? (
        <Badge label="damaged" tone="bad" />
      ) : backup.store_unreadable ? (
        <Badge label="unreadable" tone="warn" />
      ) : (
        <Badge label="complete" tone="good" />
      )}
      {notes.map((note) => (
        <p key={note} class="muted">
          <Prose text={note} />
        </p>
      ))}
    </>
  );
}

function isOfNamesake({ vm_id }: Backup, vm: Vm | undefined): boolean {
  return vm !== undefined && vm_id !== vm.id && !vm.origin?.predecessors?.some((earlier) => earlier.vm === vm_id);
}

/** The backups under one name. `vm` is the VM that has this name now. */
export function VmBackups({ project, name, vm }: { project: string; name: string; vm?: Vm }): VNode {
  // The backups of another cluster can belong to a project that does not exist here.
  const filter =
    vm || currentUser().project ? { project, query: { vm: name } } : { query: { vm: `${project}/${name}` } };
  const query = useQuery(`${project}/${name}`, (signal) => list('/v1/backups', { ...filter, signal }));
  const canChange = may('POST /v1/backups');
  const chosen = canChange ? query.data?.find((backup) => referenceOf(backup) === param('on')) : undefined;
  const panel = param('do');
  const actions = (backup: Backup): VNode => {
    const [at, target] = [moment(backup.taken_at), referenceOf(backup)];
    return (
      <>
        <RowAction verb="Restore" name={`the backup of ${at}`} href={panelHref('restore-backup', target)} />
        <Menu
          label="More"
          subject={`the backup of ${at}`}
          items={[
            { label: 'Get single files', href: panelHref('files', target) },
            { label: 'Test with a drill', href: panelHref('drill', target) },
            isOfNamesake(backup, vm) && { label: 'Inherit from the earlier VM', href: panelHref('inherit', target) },
            may('DELETE /v1/backups/{backup}') && {
              label: 'Delete',
              href: panelHref('delete-backup', target),
              isDestructive: true,
            },
          ]}
        />
      </>
    );
  };
  if (param('show') === 'deleted')
    return (
      <Section
        title="Expired and deleted backups"
        actions={<ButtonLink href={here({ show: undefined, q: undefined })} label="Current backups" />}
      >
        <DeletedBackups filter={filter} />
      </Section>
    );
  return (
    <Section
      title="Backups"
      actions={
        <>
          <ButtonLink href={here({ show: 'deleted', q: undefined })} label="Expired and deleted" />
          {canChange && vm && allows(vm, 'backup') && <ButtonLink href={panelHref('back-up')} label="Back up now" />}
        </>
      }
    >
      <Loaded query={query}>
        {(backups) =>
          backups.length === 0 ? (
            <Empty
              icon="archive"
              title="No backups"
              text="A backup lets you get the VM back after its node or the whole site is lost."
            />
          ) : (
            <SearchedTable
              label="Backups"
              rows={backups}
              rowKey={referenceOf}
              searchText={({ id, taken_at, repository }) => `${moment(taken_at)} ${repository} ${id.slice(0, 12)}`}
              columns={[
                {
                  title: 'Taken',
                  cell: ({ taken_at, vm: formerName, vm_id }) => (
                    <>
                      <span class="name">
                        <Time at={taken_at} />
                      </span>
                      {formerName !== name && <p class="muted">as {formerName}</p>}
                      {vm && vm_id !== vm.id && <p class="muted">of an earlier VM</p>}
                    </>
                  ),
                },
                { title: 'State', cell: (backup) => <State backup={backup} /> },
                { title: 'Data', cell: ({ data_bytes }) => bytes(data_bytes) },
                { title: 'Repository', cell: ({ repository }) => repository },
                {
                  title: 'Kept',
                  cell: ({ schedule, last_of_disk }) => (
                    <>
                      {schedule && !last_of_disk ? `By schedule ${schedule}` : 'Until it is deleted'}
                      {last_of_disk && <p class="muted">Last backup of a lost, replaced, detached or excluded disk</p>}
                    </>
                  ),
                },
                canChange && { title: '', cell: actions },
              ]}
            />
          )
        }
      </Loaded>
      {chosen && panel === 'restore-backup' && <RestoreBackupPanel backup={chosen} name={name} vm={vm} />}
      {chosen && panel === 'files' && <FilesPanel backup={chosen} />}
      {chosen && panel === 'drill' && <DrillPanel backup={chosen} />}
      {chosen && vm && panel === 'inherit' && <InheritPanel backup={chosen} vm={vm} />}
      {chosen && panel === 'delete-backup' && may('DELETE /v1/backups/{backup}') && (
        <DeleteBackupPanel backup={chosen} />
      )}
    </Section>
  );
}
