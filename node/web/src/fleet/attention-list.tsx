// The cells that need a person. Cells with the same reasons share a row, so one fault in many cells stays one line.

import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { cellHref } from '../api/remote';
import type { Cell } from '../api/types';
import { here, href, param } from '../shell/router';
import { count, number } from '../text/units';
import { Icon } from '../widgets/icon';
import { Prose } from '../widgets/prose';
import type { Group, Reason, Topic } from './assessment';
import { toneOfLevel } from './topic-tiles';

const ROWS_SHOWN = 25;
const NAMES_SHOWN = 3;
const REASONS_SHOWN = 4;
const SPOKEN: Record<string, string> = { bad: 'Problem', warn: 'Warning' };

/** The section of a cell's own page that has the details. */
const SECTIONS: Record<Topic, string> = {
  health: '',
  backups: 'backups',
  releases: 'nodes',
  updates: 'nodes',
  rollouts: '',
};

interface Place {
  href: string;
  target?: '_self';
}

/** The page of a cell does not work without its link, but the top can still reach its machines. */
function needsRepair(cell: Cell): boolean {
  return !cell.up || Boolean(cell.faulty_nodes?.length);
}

function placeOf(cell: Cell, topic: Topic): Place {
  if (needsRepair(cell)) return { href: href(['cells'], { q: cell.name, do: 'machines', on: cell.id }) };
  return { href: cellHref(cell.name) + SECTIONS[topic], target: '_self' };
}

function NextStep({ cells, topic }: { cells: Cell[]; topic: Topic }): VNode | null {
  const step = (label: string, place: Place): VNode => (
    <a class="button small" {...place}>
      {label}
    </a>
  );
  const [cell, other] = cells;
  if (topic === 'rollouts') return step('Show rollouts', { href: href(['cells', 'rollouts']) });
  if (topic === 'updates') return step('Show updates', { href: href(['cells', 'updates']) });
  if (!cell || other) return null;
  const label = needsRepair(cell) ? 'Machines and repairs' : topic === 'backups' ? 'Open backups' : 'Open cell';
  return step(label, placeOf(cell, topic));
}

function Names({ cells, topic }: { cells: Cell[]; topic: Topic }): VNode {
  const [showsAll, setShowsAll] = useState(false);
  const shown = showsAll || cells.length === NAMES_SHOWN + 1 ? cells : cells.slice(0, NAMES_SHOWN);
  return (
    <p class="names">
      {shown.map((cell, index) => (
        <span key={cell.id}>
          <a class="name" {...placeOf(cell, topic)}>
            {cell.name}
          </a>
          {index < shown.length - 1 && ','}{' '}
        </span>
      ))}
      {shown.length < cells.length && (
        <button type="button" class="text-button" onClick={() => setShowsAll(true)}>
          and {number(cells.length - shown.length)} more
        </button>
      )}
    </p>
  );
}

function Reasons({ reasons }: { reasons: Reason[] }): VNode {
  return (
    <div class="reasons">
      {reasons.slice(0, REASONS_SHOWN).map(({ level, text }, index) => (
        <p key={index} class={toneOfLevel(level)}>
          <Icon name={level === 'bad' || level === 'warn' ? level : 'info'} />
          <span>
            {SPOKEN[level] && <span class="hidden">{SPOKEN[level]}: </span>}
            <Prose text={text} />
          </span>
        </p>
      ))}
      {reasons.length > REASONS_SHOWN && <p class="muted">and {reasons.length - REASONS_SHOWN} more</p>}
    </div>
  );
}

export function AttentionList({ groups }: { groups: Group[] }): VNode {
  const shown = param('rows') === 'all' ? groups : groups.slice(0, ROWS_SHOWN);
  const hidden = groups.slice(shown.length).reduce((sum, { cells }) => sum + cells.length, 0);
  return (
    <>
      <ul class="card list attention" aria-label="Cells and reasons">
        {shown.map(({ key, cells, reasons }) => {
          const topic = reasons[0]?.topic ?? 'health';
          return (
            <li key={key}>
              <Names cells={cells} topic={topic} />
              <Reasons reasons={reasons} />
              <NextStep cells={cells} topic={topic} />
            </li>
          );
        })}
      </ul>
      {hidden > 0 && (
        <p>
          <a href={here({ rows: 'all' })}>Show {count(hidden, 'more cell')}</a>
        </p>
      )}
    </>
  );
}
