// The first view of a top. It reads only the reports that the top stores, and sends no request to a cell.

import type { VNode } from 'preact';
import { useMemo } from 'preact/hooks';
import { read } from '../api/client';
import type { CheckReport } from '../api/types';
import { labelsOf, NO_MATCHING_CELL, useCells, useRollouts } from '../cells/cell-state';
import { lastCluster } from '../live/members';
import { type Query, useQuery } from '../live/query';
import { useVmListHold, vmStore } from '../live/vm-store';
import { useCheck, Verdict } from '../overview/health';
import { isAboutCells } from '../overview/severity';
import { type RiskQuery, useRisks } from '../risks/risk-card';
import { may } from '../session/session';
import { here, href, param } from '../shell/router';
import { matching } from '../text/search';
import { count } from '../text/units';
import { Badge } from '../widgets/badge';
import { ProblemCallout } from '../widgets/callout';
import { Icon } from '../widgets/icon';
import { ButtonLink, CreateLink, Empty, Loaded, Page, Section } from '../widgets/page';
import { SearchField } from '../widgets/search-field';
import { type Assessment, assess, grouped, needsAttention, newestRelease, TOPICS, type Topic } from './assessment';
import { AttentionList } from './attention-list';
import { TopicTiles, WORDINGS } from './topic-tiles';
import './fleet.css';

/** Reports of hosts and calls of new machines cause no events. */
const HOSTS_REFRESH_MS = 30_000;
const SPARES_REFRESH_MS = 10_000;
const SEARCH_FROM = 12;

export function FleetView(): VNode {
  const cells = useCells();
  const rollouts = useRollouts();
  const hosts = useQuery('host-updates', (signal) => read('/v1/host-updates', { signal }), {
    refreshMs: () => HOSTS_REFRESH_MS,
    isChangedBy: ({ what }) => what.startsWith('cell '),
    gapMs: 2000,
  });
  const releases = lastCluster.value?.hosts?.releases;
  // The rollouts and the check can be slow and rarely add a reason, so the view does not wait for them.
  const isReady = Boolean((cells.data || cells.problem) && (hosts.data || hosts.problem));
  const check = useCheck(isReady);
  useVmListHold(!isReady);
  const fleet = useMemo(() => {
    if (!cells.data || !isReady) return undefined;
    const reports = {
      cells: cells.data,
      hosts: hosts.data,
      rollouts: rollouts.data,
      findings: check.data?.findings,
      releases,
    };
    return { assessments: assess(reports), newest: newestRelease(reports) };
  }, [cells.data, isReady, hosts.data, rollouts.data, check.data, releases]);
  const topic = TOPICS.find((one) => one === param('topic'));
  const problem = hosts.problem ?? rollouts.problem ?? check.problem;
  const vms = cells.data?.reduce((sum, cell) => sum + cell.vms, 0) ?? 0;
  return (
    <Page
      title="Fleet"
      badges={
        fleet && (
          <FleetVerdict
            all={fleet.assessments}
            isComplete={Boolean(rollouts.data && check.data) && !problem && !cells.problem}
          />
        )
      }
      summary={cells.data ? `${count(cells.data.length, 'cell')} with ${count(vms, 'VM')}` : '\u00a0'}
      actions={
        <>
          <ButtonLink href={href(['cells'])} label="All cells" />
          {may('POST /v1/vms') && <CreateLink href={href(['vms'], { do: 'create' })} label="Create VM" />}
        </>
      }
    >
      {problem && !cells.problem && <ProblemCallout title="Some reports could not be read" problem={problem} />}
      <Loaded query={{ data: fleet, problem: cells.problem }}>
        {({ assessments, newest }) =>
          assessments.length === 0 ? (
            <Empty icon="cell" title="No cells" text={NO_MATCHING_CELL} />
          ) : (
            <>
              <TopicTiles
                assessments={assessments}
                current={topic}
                newest={newest}
                hasRollouts={Boolean(rollouts.data)}
              />
              {may('GET /v1/nodes') && (
                <div class="fleet-notes">
                  <TopHealth check={check} />
                  {may('GET /v1/cell-spares') && <WaitingMachines />}
                </div>
              )}
              <Attention assessments={assessments} topic={topic} />
            </>
          )
        }
      </Loaded>
    </Page>
  );
}

function FleetVerdict({ all, isComplete }: { all: Assessment[]; isComplete: boolean }): VNode | null {
  const needy = all.filter(({ level }) => needsAttention(level));
  if (needy.length > 0) {
    const tone = needy[0]?.level === 'bad' ? 'bad' : 'warn';
    return <Badge label={`${count(needy.length, 'cell needs', 'cells need')} attention`} tone={tone} />;
  }
  if (all.some(({ level }) => level === 'unknown')) return <Badge label="partly unknown" tone="neutral" />;
  return isComplete && all.length > 0 ? <Badge label="no cell needs attention" tone="good" /> : null;
}

function Attention({ assessments, topic }: { assessments: Assessment[]; topic?: Topic }): VNode {
  const search = param('q');
  const found = matching(assessments, search, ({ cell, reasons }) =>
    [cell.name, ...labelsOf(cell), ...reasons.map(({ text }) => text)].join(' '),
  );
  const groups = grouped(found, topic);
  return (
    <Section
      title={topic ? WORDINGS[topic].title : 'Needs attention'}
      actions={
        <>
          {topic && <ButtonLink href={here({ topic: '' })} label="Show all topics" />}
          {(assessments.length >= SEARCH_FROM || search) && <SearchField label="Search: Fleet" />}
        </>
      }
    >
      {groups.length > 0 ? (
        <AttentionList groups={groups} />
      ) : (
        <p class="card padded muted">
          <span>
            No {search && 'matching '}cell has anything to report{topic && ' on this topic'}.{' '}
            <a class="inline" href={href(['cells'], { q: search })}>
              Show the list of cells
            </a>
          </span>
        </p>
      )}
    </Section>
  );
}

/** The list of risks also has the VMs of cells, which it does not assess. */
function ownRisks({ data, problem }: RiskQuery): RiskQuery {
  const store = vmStore.value;
  if (!data || !store.isComplete) return { problem: problem ?? store.problem };
  const own = new Set(store.data?.filter(({ cell }) => !cell).map(({ id }) => id));
  const items = data.items.filter(({ id }) => own.has(id));
  return { data: { items, next: items.length < own.size ? data.next : null }, problem };
}

/** The top's own nodes and VMs. The problems of its cells are in the list. */
function TopHealth({ check: { data: report, problem } }: { check: Query<CheckReport> }): VNode {
  const risks = ownRisks(useRisks());
  const findings = report?.findings.filter((finding) => !isAboutCells(finding));
  return (
    <p class="card row">
      <Icon name="node" />
      <a class="name grow" href={href(['overview'])}>
        The top itself
      </a>
      {problem ? (
        <Badge label="unknown" tone="neutral" />
      ) : (
        findings && <Verdict findings={findings} risks={risks} goodLabel="healthy" />
      )}
    </p>
  );
}

function WaitingMachines(): VNode {
  const { data, problem } = useQuery('cell-spares', (signal) => read('/v1/cell-spares', { signal }), {
    refreshMs: () => SPARES_REFRESH_MS,
    gapMs: 2000,
  });
  const amount = (wanted: string): number => data?.items.filter(({ state }) => state === wanted).length ?? 0;
  return (
    <p class="card row">
      <Icon name="plus" />
      <a class="name grow" href={href(['cells'], { do: 'adopt' })}>
        New machines
      </a>
      {amount('failed') > 0 && <Badge label={`${amount('failed')} failed`} tone="bad" />}
      {amount('joining') > 0 && <Badge label={`${amount('joining')} joining`} tone="info" />}
      {amount('waiting') > 0 && <Badge label={`${amount('waiting')} waiting for adoption`} tone="info" />}
      {problem ? (
        <Badge label="unknown" tone="neutral" />
      ) : (
        data?.items.length === 0 && <span class="muted">None is waiting</span>
      )}
    </p>
  );
}
