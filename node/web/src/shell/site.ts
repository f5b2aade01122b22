// Whether the page shows a top, and the state of the switcher that leads to its cells.

import { signal } from '@preact/signals';
import { useLayoutEffect } from 'preact/hooks';
import { read } from '../api/client';
import { remoteCell } from '../api/remote';
import { useQuery } from '../live/query';
import { isLimitedToCells, mayOpen } from '../session/session';

/** Whether the cluster on this page has cells. Undefined until the first response. */
export const isTop = signal<boolean | undefined>(undefined);

export const isSwitcherOpen = signal(false);

export function openSwitcher(): void {
  isSwitcherOpen.value = true;
}

/** A user who is limited to one project gets no reports of cells, and begins with the overview. */
export function beginsWithFleet(): boolean {
  return isTop.value === true && mayOpen('cells');
}

/** Keeps `isTop` current. Only the shell calls this. */
export function useTopDetection(): void {
  const { data, problem } = useQuery(
    remoteCell ? null : 'first-cell',
    (signal) => read('/v1/cells', { query: { limit: 1, consistency: 'stale' }, signal }),
    { isChangedBy: ({ what }) => what.startsWith('cell '), gapMs: 1000 },
  );
  const isKnown = Boolean(remoteCell || data || problem);
  const hasCells = !remoteCell && (isLimitedToCells() || Boolean(data?.items.length));
  useLayoutEffect(() => {
    isTop.value = isKnown ? hasCells : undefined;
  }, [isKnown, hasCells]);
}
