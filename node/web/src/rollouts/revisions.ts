// Finds out from the rollouts which revision of each site file a cell has.

import type { Rollout } from '../api/types';
import { isForHosts, siteLabel } from './subject';

export interface Revision {
  site: string;
  /** The latest rollout that has succeeded in the cell and was not undone. */
  applied?: string;
  /** A later rollout that is under way or has failed there. */
  pending?: { rollout: string; stage: Rollout['cells'][number]['stage']; isUndo: boolean };
}

/** `rollouts` begin with the oldest. Returns the revisions by the name of the cell. */
export function revisionsByCell(rollouts: Rollout[]): Map<string, Revision[]> {
  return latestByCell(rollouts.filter((rollout) => !isForHosts(rollout)));
}

/** The upgrades and reboots that are under way or have failed, by the name of the cell. */
export function hostWorkByCell(rollouts: Rollout[]): Map<string, Revision[]> {
  const named = rollouts.filter(isForHosts).map((one) => ({ ...one, project: 'default', site: siteLabel(one.site) }));
  const unfinished = (all: Revision[]): Revision[] =>
    all.flatMap(({ site, pending }) => (pending ? { site, pending } : []));
  return new Map([...latestByCell(named)].map(([cell, all]) => [cell, unfinished(all)]));
}

function latestByCell(rollouts: Rollout[]): Map<string, Revision[]> {
  const byCell = new Map<string, Map<string, Revision>>();
  for (const { id, site, project, is_undo: isUndo, cells } of rollouts) {
    for (const { cell, stage } of cells) {
      const sites = byCell.get(cell) ?? new Map<string, Revision>();
      const key = project === 'default' ? site : `${project}/${site}`;
      const { applied } = sites.get(key) ?? {};
      if (stage === 'skipped' || (isUndo && stage === 'succeeded')) sites.set(key, { site: key, applied });
      else if (stage === 'succeeded') sites.set(key, { site: key, applied: id });
      else sites.set(key, { site: key, applied, pending: { rollout: id, stage, isUndo } });
      byCell.set(cell, sites);
    }
  }
  return new Map(
    [...byCell].map(([cell, sites]) => [
      cell,
      [...sites.values()].filter(({ applied, pending }) => applied ?? pending),
    ]),
  );
}
