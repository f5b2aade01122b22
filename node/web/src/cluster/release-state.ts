// Decides whether the latest upgrade from a release archive is shown, and which action it allows.

import type { ReleaseUpgrade } from '../api/types';

/** An upgrade that has ended is no longer shown after this time, unless it has an alert. */
const SHOW_MS = 24 * 3_600_000;

/** `isReported` is true while the cluster reports the upgrade as running, or has an alert for its failure. */
export function isShown({ ended_at }: ReleaseUpgrade, isReported: boolean, nowMs: number): boolean {
  return isReported || !ended_at || nowMs - Date.parse(ended_at) <= SHOW_MS;
}

export function actionOf(
  { state, phase }: ReleaseUpgrade,
  isReported: boolean,
): 'cancel-upgrade' | 'acknowledge-upgrade' | undefined {
  if (state !== 'running') return state === 'failed' && isReported ? 'acknowledge-upgrade' : undefined;
  return ['committing', 'finishing', 'returning'].includes(phase) ? undefined : 'cancel-upgrade';
}
