// Describes the result of a dry run for a new VM.

import type { Explanation } from '../api/types';
import { count } from '../text/units';

const REASONS_MAX = 3;
/** The rule that excludes all cells but the chosen one. */
const OTHER_CELL = 'Asked';

interface Preview {
  tone: 'info' | 'warn';
  title?: string;
  text: string[];
}

/** `top` is the name of this cluster, if it has cells. */
export function describePlacement({ hosts, cells = [], warnings = [] }: Explanation, top?: string): Preview {
  const fits = (text: string): Preview => ({ tone: warnings.length > 0 ? 'warn' : 'info', text: [text, ...warnings] });
  const waits = (cause: string, reasons: string[]): Preview => ({
    tone: 'warn',
    title: `${cause}, so the VM would wait`,
    text: [...reasons.slice(0, REASONS_MAX), ...warnings],
  });
  if (cells.length > 0) {
    const chosen = cells.find((one) => one.chosen);
    if (chosen) return fits(`The VM would be sent to cell ${chosen.cell}, which has enough capacity.`);
    const reasons = cells.filter(({ by }) => by !== OTHER_CELL).map(({ cell, message }) => `${cell}: ${message}`);
    return waits(reasons.length === 1 ? 'The cell cannot accept it now' : 'No cell fits', reasons);
  }
  const place = top ? ` in ${top}` : '';
  const fitting = hosts.filter((host) => host.verdict !== 'refuses');
  const best = fitting[0]?.node;
  if (!best)
    return waits(
      `No node${place} fits`,
      hosts.map((host) => `${host.node}: ${host.message}`),
    );
  return fits(
    `The VM fits on ${fitting.length} of ${count(hosts.length, 'node')}${place}, and ${best} has the best score.`,
  );
}
