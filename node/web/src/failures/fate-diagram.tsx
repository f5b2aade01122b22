// Draws the affected nodes on one side, and an arrow to each place where their VMs end up.

import type { VNode } from 'preact';
import { href } from '../shell/router';
import { count, number } from '../text/units';
import { Badge, type Tone } from '../widgets/badge';
import { Icon } from '../widgets/icon';
import { Prose } from '../widgets/prose';
import type { Fate, Outcome } from './fates';

const NAMES_PER_GROUP = 24;

/** In the order of their cost. */
const OUTCOMES: Record<Outcome, { tone: Tone; label: string }> = {
  'loses-data': { tone: 'bad', label: 'loses data' },
  stops: { tone: 'warn', label: 'stops' },
  moves: { tone: 'good', label: 'moves' },
  stays: { tone: 'neutral', label: 'stays' },
};

const ORDER = Object.keys(OUTCOMES) as Outcome[];

function laneOf({ outcome, to }: Fate): string {
  if (outcome === 'stops') return 'Not running';
  if (outcome === 'stays') return 'Not moved';
  return `To ${to ?? 'another node'}`;
}

export function FateDiagram({ sources, fates }: { sources: { name: string; event: string }[]; fates: Fate[] }): VNode {
  const byCost = fates.toSorted((a, b) => ORDER.indexOf(a.outcome) - ORDER.indexOf(b.outcome));
  return (
    <div class="fates">
      <div class="diagram">
        <div class="sources">
          {sources.map(({ name, event }) => (
            <p key={name}>
              <Icon name="node" />
              <span class="name">{name}</span> <span class="muted">{event}</span>
            </p>
          ))}
        </div>
        <ul class="lanes" aria-label="Effect on VMs">
          {fates.length === 0 && (
            <li>
              <p class="card padded muted">No VM is affected.</p>
            </li>
          )}
          {[...Map.groupBy(byCost, laneOf)].map(([title, some]) => (
            <Lane key={title} title={title} fates={some} />
          ))}
        </ul>
      </div>
    </div>
  );
}

function Lane({ title, fates }: { title: string; fates: Fate[] }): VNode {
  return (
    <li aria-label={title}>
      <div class="card">
        <p class="lane-head row">
          <span class="strong grow">{title}</span>
          <span class="muted">{count(fates.length, 'VM')}</span>
        </p>
        {[...Map.groupBy(fates, (fate) => fate.why)].map(([why, group]) => {
          const { tone, label } = OUTCOMES[group[0]?.outcome ?? 'stays'];
          return (
            <div key={why} class="lane-group">
              <div class="row tight">
                {group.slice(0, NAMES_PER_GROUP).map(({ id, name }) => (
                  <a key={id} class={`chip ${tone}`} href={href(['vms', id])}>
                    {name}
                  </a>
                ))}
                {group.length > NAMES_PER_GROUP && (
                  <span class="muted">and {number(group.length - NAMES_PER_GROUP)} more</span>
                )}
              </div>
              <Badge label={label} tone={tone} />
              <p class="muted">
                <Prose text={why} />
              </p>
            </div>
          );
        })}
      </div>
    </li>
  );
}

export function FateTotals({ fates }: { fates: Fate[] }): VNode {
  const totals: [Outcome, string][] = [
    ['moves', 'Move'],
    ['loses-data', 'Move and lose data'],
    ['stops', 'Stop'],
    ['stays', 'Stay'],
  ];
  return (
    <dl class="stats">
      {totals.map(([outcome, label]) => {
        const amount = fates.filter((fate) => fate.outcome === outcome).length;
        return (
          <div key={outcome} class="card padded">
            <dt class="label">{label}</dt>
            <dd class={`figure ${amount > 0 ? OUTCOMES[outcome].tone : 'neutral'}`}>{count(amount, 'VM')}</dd>
          </div>
        );
      })}
    </dl>
  );
}
