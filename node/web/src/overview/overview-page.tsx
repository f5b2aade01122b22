import type { VNode } from 'preact';
import { list } from '../api/client';
import type { ClusterEvent, ClusterNode, Vm } from '../api/types';
import { isRoutine } from '../live/connection';
import { useHistory } from '../live/history';
import { useQuery } from '../live/query';
import { vmStore } from '../live/vm-store';
import { NodeCards } from '../nodes/node-cards';
import { RESOURCES, totalOf } from '../nodes/node-state';
import { RiskCard, useRisks } from '../risks/risk-card';
import { may, mayOpen } from '../session/session';
import { href } from '../shell/router';
import { eventSummary } from '../text/plain-words';
import { foldRepeats } from '../text/repeats';
import { number } from '../text/units';
import { statusOf } from '../vms/vm-state';
import { CreateLink, Loaded, Page, Section } from '../widgets/page';
import { Stat } from '../widgets/stat';
import { Findings, useCheck, Verdict } from './health';

export function OverviewPage(): VNode {
  const seesCluster = may('GET /v1/nodes');
  const nodes = useQuery(seesCluster ? 'nodes' : null, (signal) => list('/v1/nodes', { signal }), {
    refreshMs: () => 10_000,
  });
  const seesHealth = may('GET /v1/check');
  const check = useCheck(seesHealth);
  const risks = useRisks();
  const store = vmStore.value;
  return (
    <Page
      title="Overview"
      badges={check.data && <Verdict findings={check.data.findings} risks={risks} />}
      actions={may('POST /v1/vms') && <CreateLink href={href(['vms'], { do: 'create' })} label="Create VM" />}
    >
      <dl class="stats">
        <VmTotal vms={store.isComplete ? store.data : undefined} />
        {seesCluster && <Capacity nodes={nodes.data} />}
      </dl>
      <div class={seesHealth ? 'columns wide-first' : undefined}>
        {seesHealth && (
          <Section title="Health">
            <Loaded query={check}>{(report) => <Findings report={report} />}</Loaded>
          </Section>
        )}
        <Section title="Recent events">
          <RecentEvents />
        </Section>
      </div>
      {seesCluster && (
        <Section title="Nodes">
          <Loaded query={nodes}>{(all) => <NodeCards nodes={all} />}</Loaded>
        </Section>
      )}
      <Section title="What would I lose?">
        <RiskCard risks={risks} />
      </Section>
    </Page>
  );
}

function VmTotal({ vms }: { vms?: Vm[] }): VNode {
  const active = vms?.filter((vm) => statusOf(vm).label === 'active').length ?? 0;
  return (
    <Stat
      label="VMs"
      figure={vms && number(active)}
      detail={vms && `of ${number(vms.length)} active`}
      share={vms?.length ? active / vms.length : 0}
    />
  );
}

function Capacity({ nodes }: { nodes?: ClusterNode[] }): VNode {
  return (
    <>
      {RESOURCES.map(({ key, label, format }) => {
        const { used, total } = totalOf(nodes?.filter((node) => node.up) ?? [], key);
        return (
          <Stat
            key={key}
            label={label}
            figure={nodes && format(used)}
            detail={nodes && `of ${format(total)} allocated`}
            share={total > 0 ? used / total : 0}
          />
        );
      })}
    </>
  );
}

function RecentEvents(): VNode {
  const history = useHistory({ key: 'recent', matches: (event) => !isRoutine(event), limit: 50, revisions: 20 });
  return (
    <Loaded query={history}>
      {(events) => (
        <ul class="card list">
          {events.length === 0 && <li class="muted">No recent events.</li>}
          {foldRepeats(events, (event) => event.id + eventSummary(event))
            .slice(0, 5)
            .map(({ latest: event, times }) => (
              <li key={`${event.revision}.${event.n}`}>
                <p class="grow">
                  <Summary event={event} />
                  {times > 1 && <span class="tag">{times} times</span>}
                </p>
                <time class="muted" dateTime={event.at}>
                  {shortTime(new Date(event.at))}
                </time>
              </li>
            ))}
        </ul>
      )}
    </Loaded>
  );
}

function Summary({ event }: { event: ClusterEvent }): VNode {
  const isAlert = event.kind === 'cluster' && event.what.startsWith('alert') && mayOpen('alerts');
  if (event.kind !== 'vm' && !isAlert) return <span>{eventSummary(event)}</span>;
  return <a href={href(isAlert ? ['alerts'] : ['vms', event.id])}>{eventSummary(event)}</a>;
}

function shortTime(at: Date): string {
  return at.toDateString() === new Date().toDateString() ? at.toLocaleTimeString() : at.toLocaleDateString();
}
