// Decides whether the form can preselect a screen. A preselection must not finish the upgrade of a cluster.

import type { Cell, Cluster, ClusterNode } from '../api/types';

const FIRST_VERSION = 9;
const FIRST_RELEASE = '0.6';

interface Place {
  name: string;
  /** Why it cannot provide screens. */
  lack?: string;
}

export interface ScreenSupport {
  clusterLack?: string;
  /** Empty for a token that is limited to one project. */
  nodes: Place[];
  cells: Place[];
}

function ofNode({ name, capabilities }: ClusterNode): Place {
  const fact = capabilities?.screen ?? 'yes';
  return { name, lack: fact === 'yes' ? undefined : `Node ${name} cannot provide a screen: ${fact}` };
}

function ofCell({ name, hosts }: Cell): Place {
  if (!hosts)
    return { name, lack: `A screen needs Holm ${FIRST_RELEASE} in cell ${name}, whose release is unknown here.` };
  const isRecent = hosts.releases.every((one) => one.localeCompare(FIRST_RELEASE, 'en', { numeric: true }) >= 0);
  return { name, lack: isRecent ? undefined : `For a screen, upgrade cell ${name} or choose another cell.` };
}

export function screenSupport(
  { version }: Pick<Cluster, 'version'>,
  nodes: ClusterNode[],
  cells: Cell[],
): ScreenSupport {
  return {
    clusterLack:
      version < FIRST_VERSION ? 'For a screen, upgrade all nodes, and run `holm cluster upgrade`.' : undefined,
    nodes: nodes.filter(({ up, enabled, witness }) => up && enabled && !witness).map(ofNode),
    cells: cells.map(ofCell),
  };
}

/** An empty `cell` or `node` leaves the choice to the scheduler. It avoids nodes without screens, but not such cells. */
export function screenObstacle(
  support: ScreenSupport,
  { cell, node, staysHere }: { cell: string; node: string; staysHere: boolean },
): string | undefined {
  if (support.clusterLack) return support.clusterLack;
  const cells = support.cells.filter(({ name }) => (cell ? name === cell : !staysHere));
  if (cells.length > 0) return cells.find(({ lack }) => lack)?.lack;
  const nodes = support.nodes.filter(({ name }) => !node || name === node);
  return nodes.every(({ lack }) => lack) ? nodes[0]?.lack : undefined;
}
