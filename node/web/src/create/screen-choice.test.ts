import { expect, test } from 'vitest';
import type { Cell, ClusterNode } from '../api/types';
import { screenObstacle, screenSupport } from './screen-choice';

const NODES = Object.entries({ n1: 'its ROM is missing', n2: 'yes' }).map(
  ([name, screen]): Partial<ClusterNode> => ({ name, up: true, enabled: true, capabilities: { screen } }),
) as ClusterNode[];
const CELLS = Object.entries({ recent: ['0.6.0', '0.10.0'], mixed: ['0.5.0', '0.6.0'] }).map(
  ([name, releases]) => ({ name, hosts: { releases } }) as Cell,
);

test.each<[number, object, string | undefined]>([
  [9, {}, undefined],
  [8, {}, 'For a screen, upgrade all nodes, and run `holm cluster upgrade`.'],
  [9, { node: 'n1' }, 'Node n1 cannot provide a screen: its ROM is missing'],
  [9, { cell: 'recent', staysHere: false }, undefined],
  [9, { staysHere: false }, 'For a screen, upgrade cell mixed or choose another cell.'],
])('the obstacle at version %i with %j', (version, choice, obstacle) => {
  const support = screenSupport({ version }, NODES, CELLS);
  expect(screenObstacle(support, { cell: '', node: '', staysHere: true, ...choice })).toBe(obstacle);
});
