import { list } from '../api/client';
import type { Cell } from '../api/types';
import { type Query, useQuery } from '../live/query';
import { may } from '../session/session';
import type { Status } from '../widgets/badge';

/** The reports of cells cause no events. */
export function useCells(): Query<Cell[]> {
  return useQuery(may('GET /v1/cells') ? 'cells' : null, (signal) => list('/v1/cells', { signal }), {
    refreshMs: () => 10_000,
  });
}

export function cellStatus({ up, draining, enabled, nodes, nodes_up, problems }: Cell): Status {
  if (!up) return { label: 'disconnected', tone: 'bad' };
  if (nodes_up < nodes) return { label: 'node down', tone: 'bad' };
  if (problems?.failing) return { label: 'has problems', tone: 'bad' };
  if (draining) return { label: 'draining', tone: 'warn' };
  if (!enabled) return { label: 'cordoned', tone: 'warn' };
  if (!problems) return { label: 'health unknown', tone: 'neutral' };
  return { label: 'connected', tone: problems.warnings ? 'warn' : 'good' };
}
