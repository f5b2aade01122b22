import type { VNode } from 'preact';
import type { RolloutPlan } from '../api/types';
import { listed } from '../text/units';
import { Badge, type Status } from '../widgets/badge';
import { Callout } from '../widgets/callout';
import { Prose } from '../widgets/prose';

type CellPlan = RolloutPlan['cells'][number];
type Change = NonNullable<CellPlan['plan']>['changes'][number];

const EFFECTS: Record<Change['effect'], Status> = {
  live: { label: 'live', tone: 'good' },
  restart: { label: 'restart', tone: 'warn' },
  'destroys-data': { label: 'destroys data', tone: 'bad' },
  'does-not-fit': { label: 'does not fit', tone: 'bad' },
  refused: { label: 'refused', tone: 'bad' },
};

export function obstaclesOf({ plan, problem, is_away }: CellPlan): string[] {
  return [...(plan?.obstacles ?? []), ...(problem && !is_away ? [problem] : [])];
}

function described({ action, record, setting, from, to }: Change): string {
  if (action === 'keep' && setting && from) return `keep ${record}: ${setting} stays ${from}`;
  const values = from || to ? ` from ${from ?? 'the default'} to ${to ?? 'the default'}` : '';
  return `${action} ${record}${setting ? `: ${setting}${values}` : ''}`;
}

/** Each text once, with the names of its cells unless all have it. */
function notes(cells: CellPlan[], textsOf: (cell: CellPlan) => string[] | undefined): string[] {
  const all = cells.flatMap((cell) => [...new Set(textsOf(cell))].map((text) => ({ text, name: cell.cell })));
  return [...Map.groupBy(all, ({ text }) => text)].map(([text, having]) =>
    having.length === cells.length ? text : `In ${listed(having.map(({ name }) => name))}: ${text}`,
  );
}

/** Cells with the same changes are shown together. */
export function PlanView({ plan: { cells, groups = [], warnings = [] } }: { plan: RolloutPlan }): VNode {
  const groupOf = new Map(groups.flatMap((group) => group.cells.map((name) => [name, group] as const)));
  const grouped = Map.groupBy(cells, ({ cell, is_away }) => groupOf.get(cell) ?? (is_away ? '' : cell));
  return (
    <>
      {warnings.length > 0 && <Callout tone="warn" text={warnings} />}
      {[...grouped].map(([group, members]) => (
        <Group
          key={members[0]?.cell}
          cells={members}
          changes={typeof group === 'string' ? members[0]?.plan?.changes : group.changes}
        />
      ))}
    </>
  );
}

function Group({ cells, changes }: { cells: CellPlan[]; changes?: Change[] }): VNode {
  const obstacles = notes(cells, obstaclesOf);
  const losses = notes(cells, ({ plan }) => plan?.node_loss);
  const warnings = notes(cells, ({ plan }) => plan?.warnings);
  return (
    <section class="card" aria-label={`Plan for ${cells[0]?.cell}`}>
      {[...Map.groupBy(cells, ({ wave }) => wave)].map(([wave, members]) => (
        <p key={wave} class="lane-head">
          <span class="strong">Wave {wave}:</span> {listed(members.map(({ cell }) => cell))}
        </p>
      ))}
      <ul class="list ruled">
        {cells[0]?.is_away && (
          <li class="muted">Disconnected, so there is no plan. The changes are made when the cell returns.</li>
        )}
        {cells.every(({ plan, problem, is_away }) => !plan && !problem && !is_away) && (
          <li class="muted">The release of this cell is too old to list its changes.</li>
        )}
        {changes?.length === 0 && <li class="muted">No changes.</li>}
        {changes?.map((change) => (
          <li key={described(change)}>
            <div class="grow lines">
              <p>
                {described(change)}
                {change.is_local_edit && ' (edited in the cell)'}
                {change.is_approved && ' (already approved)'}
              </p>
              {change.reason && (
                <p class="muted">
                  <Prose text={change.reason} />
                </p>
              )}
            </div>
            <Badge {...EFFECTS[change.effect]} />
          </li>
        ))}
      </ul>
      {cells.some(({ plan }) => plan?.deletes_all_vms) && (
        <Callout tone="bad" text="This deletes every VM of the site file." />
      )}
      {obstacles.length > 0 && <Callout tone="bad" title="This would fail" text={obstacles} />}
      {losses.length > 0 && <Callout tone="warn" title="The cell could not lose a node afterwards" text={losses} />}
      {warnings.length > 0 && <Callout tone="warn" text={warnings} />}
    </section>
  );
}
