import type { VNode } from 'preact';
import type { RolloutPlan } from '../api/types';
import { count, listed } from '../text/units';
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
  const values = from || to ? ` from ${from ?? 'the default'} to ${to ?? 'the default'}` : '';
  return `${action} ${record}${setting ? `: ${setting}${values}` : ''}`;
}

/** Cells of one wave with the same plan are shown together. */
export function PlanView({ plan }: { plan: RolloutPlan }): VNode {
  const groups = [...Map.groupBy(plan.cells, ({ cell: _, ...rest }) => JSON.stringify(rest)).values()];
  return (
    <>
      {groups.flatMap(([first, ...others]) =>
        first ? (
          <section key={first.cell} class="card" aria-label={`Plan for ${first.cell}`}>
            <p class="lane-head">
              <span class="strong">Wave {first.wave}:</span> {listed([first, ...others].map(({ cell }) => cell))}
            </p>
            <ul class="list ruled">
              {first.is_away && (
                <li class="muted">Disconnected, so there is no plan. The file is applied when the cell returns.</li>
              )}
              {first.plan?.changes.length === 0 && (
                <li class="muted">
                  No changes.{first.plan.adopted > 0 && ` The file takes over ${count(first.plan.adopted, 'record')}.`}
                </li>
              )}
              {first.plan?.changes.map((change) => (
                <li key={`${change.record} ${change.setting}`}>
                  <div class="grow lines">
                    <p>
                      {described(change)}
                      {change.is_local_edit && ' (edited in the cell)'}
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
            {obstaclesOf(first).length > 0 && <Callout tone="bad" title="This would fail" text={obstaclesOf(first)} />}
            {first.plan?.node_loss.length ? (
              <Callout tone="warn" title="The cell could not lose a node afterwards" text={first.plan.node_loss} />
            ) : null}
          </section>
        ) : (
          []
        ),
      )}
    </>
  );
}
