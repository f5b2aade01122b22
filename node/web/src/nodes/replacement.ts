// The commands with which another machine takes the place of a dead node.

import { read } from '../api/client';
import { asProblem } from '../api/problem';
import type { ClusterNode, NodeSetup } from '../api/types';
import { holm, quote } from '../text/command';

const UNKNOWN_SETUP: NodeSetup = {
  join_arguments: [],
  left_out: [
    "the cluster's release does not store holmd.toml. Set [ups], [shutdown], [reboot] and any other section again",
  ],
};

/** A cell with an earlier release lacks the route, but can still replace a node. */
export async function readSetup(node: number): Promise<NodeSetup> {
  try {
    return await read('/v1/nodes/{node}/setup', { path: { node: String(node) } });
  } catch (error) {
    if (asProblem(error).code === 'no_such_route') return UNKNOWN_SETUP;
    throw error;
  }
}

/** The cluster refuses a replacement with another name, and the default is the name of the new host. */
export function joinCommand(token: string, old: Pick<ClusterNode, 'name' | 'witness'>, setup: NodeSetup): string {
  const role = old.witness ? ['--witness'] : [];
  return ['holmd', 'join', token, '--name', old.name, ...role, '--start', ...setup.join_arguments].map(quote).join(' ');
}

/** The user takes the code from the machine's label. No text that a spare has sent is part of the command. */
export function adoptCommand(node: string, serial = '', replacesKeys = false): string {
  return holm('node adopt', ['CODE'], {
    replace: node || 'NODE',
    'confirm-node-off': true,
    'erase-disk': serial.trim(),
    'replace-keys': replacesKeys,
  });
}
