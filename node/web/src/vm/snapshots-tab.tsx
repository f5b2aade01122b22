import type { VNode } from 'preact';
import { list } from '../api/client';
import type { Snapshot, Vm } from '../api/types';
import { useQuery } from '../live/query';
import { may } from '../session/session';
import { panelHref, param } from '../shell/router';
import { bytes, duration, moment } from '../text/units';
import { mayDo } from '../vms/action-rights';
import { allows } from '../vms/vm-state';
import { Badge, type Tone } from '../widgets/badge';
import { Callout } from '../widgets/callout';
import { ButtonLink, Empty, Loaded, Section } from '../widgets/page';
import { Time } from '../widgets/prose';
import { RowAction, Table } from '../widgets/table';
import { SnapshotSchedulePanel } from './schedule-panel';
import { DeleteSnapshotPanel, RestorePanel } from './snapshot-panels';

const TONES: Record<string, Tone> = { ready: 'good', missing: 'bad' };

export function SnapshotsTab({ vm }: { vm: Vm }): VNode {
  const query = useQuery(vm.id, (signal) => list('/v1/vms/{vm}/snapshots', { path: { vm: vm.id }, signal }), {
    // The end of a deletion has no event.
    refreshMs: (snapshots) => (snapshots.some((snapshot) => snapshot.state === 'deleting') ? 1000 : undefined),
  });
  const canChange = may('PATCH /v1/vms/{vm}', vm);
  const target = canChange ? query.data?.find((snapshot) => snapshot.id === param('on')) : undefined;
  const schedule = vm.snapshot_schedule;
  const actions = ({ id, name, state }: Snapshot): VNode | null =>
    state === 'ready' || state === 'missing' ? (
      <>
        {state === 'ready' && allows(vm, 'restore-snapshot') && (
          <RowAction verb="Restore" name={name} href={panelHref('restore-snapshot', id)} />
        )}
        <RowAction verb="Delete" name={name} href={panelHref('delete-snapshot', id)} />
      </>
    ) : null;

  return (
    <Section
      title="Snapshots"
      actions={
        mayDo('snapshot', vm) && (
          <>
            {canChange && (
              <ButtonLink href={panelHref('schedule')} label={schedule ? 'Edit schedule' : 'Schedule snapshots'} />
            )}
            {allows(vm, 'snapshot') && <ButtonLink href={panelHref('snapshot')} label="Take snapshot" />}
          </>
        )
      }
    >
      {schedule && (
        <Callout
          tone={schedule.failure ? 'bad' : schedule.warnings?.length ? 'warn' : 'info'}
          text={[
            `Holm takes a snapshot every ${duration(schedule.every_s * 1000)} and keeps the latest ${schedule.keep}. The next one is due on ${moment(schedule.next_at)}.`,
            schedule.failure,
            ...(schedule.warnings ?? []),
          ]}
        />
      )}
      <Loaded query={query}>
        {(snapshots) =>
          snapshots.length === 0 ? (
            <Empty
              icon="camera"
              title="No snapshots"
              text="A snapshot lets you return the VM's disks to this moment, for example before an upgrade."
            />
          ) : (
            <Table
              label="Snapshots"
              rows={snapshots.toReversed()}
              rowKey={(snapshot) => snapshot.id}
              columns={[
                {
                  title: 'Name',
                  cell: (snapshot) => (
                    <>
                      <span class="name">{snapshot.name}</span>
                      {snapshot.scheduled && <span class="tag">scheduled</span>}
                    </>
                  ),
                },
                {
                  title: 'State',
                  cell: ({ state }) => (
                    <>
                      <Badge label={state} tone={TONES[state] ?? 'info'} />
                      {state === 'missing' && <p>The node does not find its files, so you cannot restore it.</p>}
                    </>
                  ),
                },
                { title: 'Taken', cell: (snapshot) => <Time at={snapshot.created_at} /> },
                { title: 'Data', cell: (snapshot) => bytes(snapshot.data_bytes) },
                canChange && { title: '', cell: actions },
              ]}
            />
          )
        }
      </Loaded>
      {canChange && param('do') === 'schedule' && <SnapshotSchedulePanel vm={vm} />}
      {target && param('do') === 'restore-snapshot' && <RestorePanel vm={vm} snapshot={target} />}
      {target && param('do') === 'delete-snapshot' && <DeleteSnapshotPanel vm={vm} snapshot={target} />}
    </Section>
  );
}
