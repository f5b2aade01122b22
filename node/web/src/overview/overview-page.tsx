import type { VNode } from 'preact';
import { isQuorumLost, list, read } from '../api/client';
import type { ClusterEvent, ClusterNode, Vm } from '../api/types';
import { isRoutine } from '../live/connection';
import { useHistory } from '../live/history';
import { useQuery } from '../live/query';
import { vmStore } from '../live/vm-store';
import { NodeCards } from '../nodes/node-cards';
import { RESOURCES, totalOf } from '../nodes/node-state';
import { may } from '../session/session';
import { href } from '../shell/router';
import { count, number } from '../text/units';
import { statusOf } from '../vms/vm-state';
import { Badge } from '../widgets/badge';
import { Icon } from '../widgets/icon';
import { Bar } from '../widgets/meter';
import { CreateLink, Loaded, Page, Section } from '../widgets/page';
import { Prose } from '../widgets/prose';
import { type ClusterFacts, type Finding, findings } from './findings';

const TONES = { problem: 'bad', note: 'info', ok: 'good' } as const;

async function readFacts(signal: AbortSignal): Promise<ClusterFacts> {
  const [cluster, nodes, cells, access, capacity] = await Promise.all([
    read('/v1/cluster', { signal }),
    list('/v1/nodes', { signal }),
    list('/v1/cells', { signal }),
    read('/v1/access', { signal }),
    read('/v1/n-plus-one', { signal }),
  ]);
  return { cluster, nodes, cells, access, capacity };
}

export function OverviewPage(): VNode {
  const seesCluster = may('GET /v1/nodes');
  const facts = useQuery(seesCluster ? 'facts' : null, readFacts, { refreshMs: () => 10_000 });
  const store = vmStore.value;
  const isReady = store.isComplete && (facts.data || !seesCluster);
  const found = isReady ? findings(facts.data, store.data ?? [], !isQuorumLost.value) : undefined;
  const problems = found?.filter((finding) => finding.level === 'problem').length ?? 0;
  const verdict = found && (
    <Badge label={problems > 0 ? count(problems, 'problem') : 'no problems'} tone={problems > 0 ? 'bad' : 'good'} />
  );
  return (
    <Page
      title="Overview"
      badges={verdict}
      actions={may('POST /v1/vms') && <CreateLink href={href(['vms'], { do: 'create' })} label="Create VM" />}
    >
      <dl class="stats">
        <VmTotal vms={store.isComplete ? store.data : undefined} />
        {seesCluster && <Capacity nodes={facts.data?.nodes} />}
      </dl>
      <div class="columns wide-first">
        <Section title="Health">
          <Loaded query={{ data: found, problem: facts.problem ?? store.problem }}>
            {(all) => <Findings all={all} isPartial={seesCluster} />}
          </Loaded>
        </Section>
        <Section title="Recent events">
          <RecentEvents />
        </Section>
      </div>
      {facts.data && (
        <Section title="Nodes">
          <NodeCards nodes={facts.data.nodes} />
        </Section>
      )}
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

function Stat({
  label,
  figure = '–',
  detail,
  share,
}: {
  label: string;
  figure?: string;
  detail?: string;
  share: number;
}): VNode {
  return (
    <div class="card padded">
      <dt class="label">{label}</dt>
      <dd>
        <p>
          <span class="figure">{figure}</span> <span class="muted">{detail}</span>
        </p>
        <Bar share={share} />
      </dd>
    </div>
  );
}

function Findings({ all, isPartial }: { all: Finding[]; isPartial: boolean }): VNode {
  return (
    <div class="card">
      <ul class="list grow">
        {all.map(({ level, check, message, page }) => (
          <li key={message} class={TONES[level]}>
            <Icon name={TONES[level]} />
            <p class="grow">
              <span class="hidden">{level}: </span>
              <Prose text={message} />
            </p>
            {page ? (
              <a class="label" href={href(page)}>
                {check}
              </a>
            ) : (
              <span class="label">{check}</span>
            )}
          </li>
        ))}
      </ul>
      {isPartial && (
        <p class="card-foot muted">
          <Prose text="`holm check` also contacts every node, and compares their clocks and states." />
        </p>
      )}
    </div>
  );
}

function RecentEvents(): VNode {
  const history = useHistory({ key: 'recent', matches: (event) => !isRoutine(event), limit: 5, revisions: 20 });
  const subject = ({ kind, id, name }: ClusterEvent): VNode =>
    kind === 'vm' ? (
      <a class="name" href={href(['vms', id])}>
        {name}
      </a>
    ) : (
      <span class="name">{name}</span>
    );
  return (
    <Loaded query={history}>
      {(events) => (
        <ul class="card list">
          {events.length === 0 && <li class="muted">No recent events.</li>}
          {events.map((event) => (
            <li key={`${event.revision}.${event.n}`}>
              <p class="grow">
                {subject(event)} <span class="muted">{event.what}</span>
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

function shortTime(at: Date): string {
  return at.toDateString() === new Date().toDateString() ? at.toLocaleTimeString() : at.toLocaleDateString();
}
