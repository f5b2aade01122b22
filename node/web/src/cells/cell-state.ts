import { list } from '../api/client';
import { remoteCell } from '../api/remote';
import type { Cell, Rollout } from '../api/types';
import { type Query, useQuery } from '../live/query';
import { currentUser } from '../session/session';
import type { Status } from '../widgets/badge';

export const NO_MATCHING_CELL = 'No cell has the labels that your access is limited to. Ask an administrator.';

/** A cell has no cells, and before 0.6.0 it refuses their list to a user who is limited to one project. */
export function listsCells(): boolean {
  return !(remoteCell && currentUser().project);
}

/** The reports of cells cause no events. */
export function useCells(): Query<Cell[]> {
  return useQuery(listsCells() ? 'cells' : null, (signal) => list('/v1/cells', { signal }), {
    refreshMs: () => 10_000,
    gapMs: 1000,
  });
}

export function useRollouts(): Query<Rollout[]> {
  return useQuery('rollouts', (signal) => list('/v1/rollouts', { signal }), {
    refreshMs: (all) => (all.some(({ state }) => state === 'running') ? 3000 : undefined),
    gapMs: 1000,
  });
}

export function labelsOf(cell: Cell): string[] {
  return Object.entries(cell.labels ?? {}).map(([key, value]) => (value ? `${key}=${value}` : key));
}

export function cellStatus({ up, draining, enabled, nodes, nodes_up, problems, faulty_nodes }: Cell): Status {
  if (faulty_nodes?.length) return { label: 'needs a repair', tone: 'bad' };
  if (!up) return { label: 'disconnected', tone: 'bad' };
  if (nodes_up < nodes) return { label: 'node down', tone: 'bad' };
  if (problems?.failing) return { label: 'has problems', tone: 'bad' };
  if (draining) return { label: 'draining', tone: 'warn' };
  if (!enabled) return { label: 'cordoned', tone: 'warn' };
  if (!problems) return { label: 'health unknown', tone: 'neutral' };
  return { label: 'connected', tone: problems.warnings ? 'warn' : 'good' };
}
