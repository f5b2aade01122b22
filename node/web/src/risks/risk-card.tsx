// The results for each VM of the loss of its node, its disk or the site.

import type { VNode } from 'preact';
import { read } from '../api/client';
import type { VmRisk } from '../api/types';
import { type Query, useQuery } from '../live/query';
import { everyProject } from '../session/session';
import { useModule } from '../shell/lazy-page';
import { here, panelHref, panelTarget, param } from '../shell/router';
import { count } from '../text/units';
import { Badge } from '../widgets/badge';
import { Loaded } from '../widgets/page';
import { Age, Prose } from '../widgets/prose';
import { RowAction, Table } from '../widgets/table';
import { STATUSES } from './status';

/** Each read simulates the loss of these VMs' nodes. */
const ASSESSED_MAX = 200;
const FOLDED_ROWS = 5;

export type RiskQuery = Query<{ items: VmRisk[]; next?: string | null }>;

export function useRisks(): RiskQuery {
  const { project, query } = everyProject();
  return useQuery(
    'risks',
    (signal) => read('/v1/risks', { project, query: { ...query, limit: ASSESSED_MAX }, signal }),
    { refreshMs: () => 30_000, gapMs: 1500 },
  );
}

export function RiskCard({ risks }: { risks: RiskQuery }): VNode {
  const open = panelTarget('risk', risks.data?.items);
  return (
    <>
      <Loaded query={risks}>
        {({ items, next }) => (
          <>
            {items.length === 0 ? <p class="muted">There are no VMs to assess.</p> : <Risks risks={items} />}
            {next && (
              <p class="muted">
                <Prose text={`This covers only ${ASSESSED_MAX} VMs. For the others, run \`holm risk list\`.`} />
              </p>
            )}
          </>
        )}
      </Loaded>
      {open && <LazyPanel key={open.id} vm={open} />}
    </>
  );
}

function LazyPanel({ vm }: { vm: VmRisk }): VNode {
  const module = useModule(() => import('./risk-panel'));
  return <Loaded query={module}>{({ RiskPanel }) => <RiskPanel vm={vm} />}</Loaded>;
}

function Risks({ risks }: { risks: VmRisk[] }): VNode {
  const sorted = Object.keys(STATUSES).flatMap((status) => risks.filter((vm) => vm.status === status));
  const rows = param('risks') === 'all' ? sorted : sorted.slice(0, FOLDED_ROWS);
  const nameOf = ({ project, name, is_volume }: VmRisk): string =>
    `${is_volume ? 'volume:' : ''}${project === 'default' ? name : `${project}/${name}`}`;
  const stayOff = risks.filter((vm) => vm.stays_off_after_crash).map(nameOf);
  return (
    <>
      <Table
        label="Risks"
        rows={rows}
        rowKey={(vm) => vm.id}
        columns={[
          { title: 'VM', cell: (vm) => <span class="name">{nameOf(vm)}</span> },
          { title: 'Status', cell: (vm) => <Badge {...STATUSES[vm.status]} /> },
          { title: 'Node lost', cell: (vm) => vm.losses[0]?.summary },
          { title: 'Disk lost', cell: (vm) => vm.losses[1]?.summary },
          { title: 'Site lost', cell: (vm) => vm.losses[2]?.summary },
          {
            title: 'Drill',
            cell: ({ status, losses: [, , site] }) => {
              if (site?.drilled_at) return <Age at={site.drilled_at} />;
              return status === 'unknown' ? 'unknown' : 'not proved';
            },
          },
          { title: '', cell: (vm) => <RowAction verb="Review" name={nameOf(vm)} href={panelHref('risk', vm.id)} /> },
        ]}
      />
      {stayOff.length > 0 && (
        <p class="muted">
          {count(stayOff.length, 'VM')} would stay off after a crash: {stayOff.join(', ')}. To change that, set the
          restart policy to on-failure.
        </p>
      )}
      {rows.length < sorted.length && (
        <p>
          <a href={here({ risks: 'all' })}>Show {count(sorted.length - rows.length, 'more VM')}</a>
        </p>
      )}
    </>
  );
}
