import type { Rollout } from '../api/types';
import type { Status, Tone } from '../widgets/badge';

export const STAGE_TONES: Record<Rollout['cells'][number]['stage'], Tone> = {
  pending: 'neutral',
  fetching: 'info',
  waiting: 'info',
  applying: 'info',
  succeeded: 'good',
  failed: 'bad',
  skipped: 'warn',
};

const STATE_TONES: Record<Rollout['state'], Tone> = {
  running: 'info',
  paused: 'warn',
  failed: 'bad',
  done: 'good',
  replaced: 'neutral',
};

export function rolloutStatus(rollout: Rollout): Status {
  const { state, is_undo, cancelled_by } = rollout;
  if (is_undo && state === 'done') {
    return isOpen(rollout) ? { label: 'undo pending', tone: 'warn' } : { label: 'undone', tone: 'neutral' };
  }
  const name = cancelled_by ? 'cancelled' : state;
  return { label: is_undo ? `undo ${name}` : name, tone: STATE_TONES[state] };
}

/** Whether the rollout or its undo can still change a cell. */
export function isOpen({ state, cells }: Rollout): boolean {
  if (state !== 'done') return state !== 'replaced';
  return cells.some(({ stage }) => !['succeeded', 'failed', 'skipped'].includes(stage));
}

export function succeededCells({ cells }: Rollout): number {
  return cells.filter(({ stage }) => stage === 'succeeded').length;
}
