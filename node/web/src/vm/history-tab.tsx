import type { VNode } from 'preact';
import { read } from '../api/client';
import type { ClusterEvent, Vm } from '../api/types';
import { useHistory } from '../live/history';
import { actorName } from '../live/members';
import { useQuery } from '../live/query';
import { eventDetails, eventSummary } from '../text/plain-words';
import { foldRepeats } from '../text/repeats';
import { Callout } from '../widgets/callout';
import { Empty, Loaded } from '../widgets/page';
import { Prose, Times } from '../widgets/prose';
import { Table } from '../widgets/table';

/** The actor of a change that a top has only observed. */
const UNKNOWN_ACTOR = '(unknown)';
/** Most events of a cell cause none on its top. */
const CELL_REFRESH_MS = 5000;
const OLDER_CELL_LIMIT = 200;

export function HistoryTab({ vm }: { vm: Vm }): VNode {
  const query = useQuery(vm.id, (signal) => read('/v1/vms/{vm}/history', { path: { vm: vm.id }, signal }), {
    refreshMs: () => (vm.cell ? CELL_REFRESH_MS : undefined),
    gapMs: 1000,
  });
  if (query.problem?.code === 'no_such_route') return <OlderCellHistory vm={vm} />;
  return (
    <Loaded query={query}>{({ items, gaps }) => <History vm={vm} events={items.toReversed()} gaps={gaps} />}</Loaded>
  );
}

/** A cell before 0.7.0 has only the list of all events. */
function OlderCellHistory({ vm }: { vm: Vm }): VNode {
  const query = useHistory({ key: vm.id, matches: (event) => event.id === vm.id, limit: OLDER_CELL_LIMIT });
  const gap = `The release in this cell shows at most ${OLDER_CELL_LIMIT} recent events, and omits who began snapshots and migrations.`;
  return <Loaded query={query}>{(events) => <History vm={vm} events={events} gaps={[gap]} />}</Loaded>;
}

/** The number of a cell's node means another node on the top. */
function shownActor(actor: string, { cell }: Vm): string {
  if (actor === UNKNOWN_ACTOR) return 'Unknown';
  return cell && actor.startsWith('node/') ? 'Holm' : actorName(actor);
}

/** `events` begins with the newest. */
function History({ vm, events, gaps }: { vm: Vm; events: ClusterEvent[]; gaps: string[] }): VNode {
  // Events of different callers stay apart.
  const rows = foldRepeats(events, (event) =>
    JSON.stringify([event.id, event.name, event.what, event.actor, eventDetails(event)]),
  );
  return (
    <>
      {gaps.length > 0 && <Callout tone="warn" title="This history is incomplete" text={gaps} />}
      {rows.length === 0 ? (
        <Empty icon="activity" title="No recent events" text="None of the available events is about this VM." />
      ) : (
        <Table
          label="History"
          rows={rows}
          rowKey={({ latest: event }) => `${event.revision}.${event.n}`}
          columns={[
            { title: 'Time', cell: (row) => <Times {...row} /> },
            { title: 'Event', cell: ({ latest }) => eventSummary(latest) },
            { title: 'Details', cell: ({ latest }) => <Prose text={eventDetails(latest)} /> },
            { title: 'By', cell: ({ latest }) => <span class="muted">{shownActor(latest.actor, vm)}</span> },
          ]}
        />
      )}
    </>
  );
}
