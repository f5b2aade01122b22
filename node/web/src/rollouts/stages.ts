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

export function rolloutStatus({ state, is_undo }: Rollout): Status {
  const undoing = state === 'done' ? 'undone' : `undo ${state}`;
  return { label: is_undo ? undoing : state, tone: is_undo && state === 'done' ? 'neutral' : STATE_TONES[state] };
}

export function succeededCells({ cells }: Rollout): number {
  return cells.filter(({ stage }) => stage === 'succeeded').length;
}
