// The problems, releases, revisions and local edits that a cell has reported.

import type { VNode } from 'preact';
import type { Cell } from '../api/types';
import { href } from '../shell/router';
import { count, listed } from '../text/units';
import { Badge, type Tone } from '../widgets/badge';

type Site = NonNullable<Cell['sites']>[number];

const HEADLINES_SHOWN = 3;

const TONES: Record<Site['state'], Tone> = {
  current: 'good',
  updating: 'info',
  behind: 'warn',
  ahead: 'warn',
  failed: 'bad',
  unknown: 'neutral',
};

export function Problems({ cell: { name, up, problems } }: { cell: Cell }): VNode | null {
  if (!problems?.headlines.length) return null;
  const more = problems.failing + problems.warnings - HEADLINES_SHOWN;
  return (
    <>
      {problems.headlines.slice(0, HEADLINES_SHOWN).map((headline, index) => (
        <p key={headline} class={index < problems.failing ? 'bad toned' : 'warn toned'}>
          {headline}
        </p>
      ))}
      {more > 0 && <p class="muted">and {more} more</p>}
      {up && <code>holm --in-cell {name} check</code>}
    </>
  );
}

export function Hosts({ hosts }: Pick<Cell, 'hosts'>): VNode {
  if (!hosts?.releases.length) return <p class="muted">Unknown</p>;
  const { releases, pending_reboots } = hosts;
  return (
    <>
      <p class={releases.length > 1 ? 'warn toned' : undefined}>{listed(releases, 3)}</p>
      {pending_reboots.length > 0 && <p class="warn toned">Needs a reboot: {listed(pending_reboots, 3)}</p>}
    </>
  );
}

function RolloutLink({ number }: { number: number }): VNode {
  return (
    <a class="inline" href={href(['cells', 'rollouts', String(number)])}>
      rollout {number}
    </a>
  );
}

function Edits({ edits }: { edits: Site['local_edits'] }): VNode | null {
  if (!edits) return <p class="muted">Local edits unknown</p>;
  if (edits.length === 0) return null;
  return (
    <details>
      <summary>{count(edits.length, 'local edit')}</summary>
      {edits.map((edit) => (
        <p key={edit}>{edit}</p>
      ))}
    </details>
  );
}

export function Sites({ sites }: { sites: Site[] }): VNode {
  return (
    <>
      {sites.map(({ project, site, state, wanted, present, local_edits }) => (
        <div key={`${project}/${site}`}>
          {project === 'default' ? site : `${project}/${site}`}
          {present ? ': ' : null}
          {present && (state === 'ahead' ? 'a rollout that this top has lost' : <RolloutLink number={present} />)}
          {state !== 'current' && (
            <p>
              <Badge label={state} tone={TONES[state]} /> Wanted: {wanted ? <RolloutLink number={wanted} /> : 'none'}
            </p>
          )}
          <Edits edits={local_edits} />
        </div>
      ))}
    </>
  );
}
