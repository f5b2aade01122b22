import type { VNode } from 'preact';
import type { Vm } from '../api/types';
import { foldEvents, useHistory } from '../live/history';
import { actorName } from '../live/members';
import { eventDetails, eventSummary } from '../text/plain-words';
import { Empty, Loaded } from '../widgets/page';
import { Prose, Times } from '../widgets/prose';
import { Table } from '../widgets/table';

const LIMIT = 200;

export function HistoryTab({ vm }: { vm: Vm }): VNode {
  const history = useHistory({ key: vm.id, matches: (event) => event.id === vm.id, limit: LIMIT });
  return (
    <Loaded query={history}>
      {(events) =>
        events.length === 0 ? (
          <Empty
            icon="activity"
            title="No recent events"
            text="The cluster keeps only its latest events, and none of them is about this VM."
          />
        ) : (
          <>
            <Table
              label="History"
              rows={foldEvents(events)}
              rowKey={({ latest: event }) => `${event.revision}.${event.n}`}
              columns={[
                { title: 'Time', cell: (row) => <Times {...row} /> },
                { title: 'Event', cell: ({ latest }) => eventSummary(latest) },
                { title: 'Details', cell: ({ latest }) => <Prose text={eventDetails(latest)} /> },
                { title: 'By', cell: ({ latest }) => <span class="muted">{actorName(latest.actor)}</span> },
              ]}
            />
            {events.length === LIMIT && (
              <p class="muted">
                <Prose text={`These are the latest ${LIMIT} events. Run \`holm events\` for older ones.`} />
              </p>
            )}
          </>
        )
      }
    </Loaded>
  );
}
