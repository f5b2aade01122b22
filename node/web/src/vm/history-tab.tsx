import type { VNode } from 'preact';
import type { Vm } from '../api/types';
import { useHistory } from '../live/history';
import { actorName } from '../live/members';
import { eventDetails, eventSummary } from '../text/plain-words';
import { Empty, Loaded } from '../widgets/page';
import { Prose, Time } from '../widgets/prose';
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
              rows={events}
              rowKey={(event) => `${event.revision}.${event.n}`}
              columns={[
                { title: 'Time', cell: (event) => <Time at={event.at} /> },
                { title: 'Event', cell: (event) => eventSummary(event) },
                { title: 'Details', cell: (event) => <Prose text={eventDetails(event)} /> },
                { title: 'By', cell: (event) => <span class="muted">{actorName(event.actor)}</span> },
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
