import type { VNode } from 'preact';
import { list } from '../api/client';
import type { ClusterNode } from '../api/types';
import { type Query, useQuery } from '../live/query';
import { may } from '../session/session';
import { gibibytes, mebibytes, number } from '../text/units';
import { Badge, type Status } from '../widgets/badge';
import { Meter } from '../widgets/meter';

export const RESOURCES = [
  { key: 'VCPU', label: 'vCPUs', format: number },
  { key: 'MEMORY_MB', label: 'Memory', format: mebibytes },
  { key: 'DISK_GB', label: 'Disk', format: gibibytes },
];

/** A change of leader causes no event, so the list is also read periodically. */
export function useNodes(): Query<ClusterNode[]> {
  return useQuery(may('GET /v1/nodes') ? 'nodes' : null, (signal) => list('/v1/nodes', { signal }), {
    refreshMs: () => 10_000,
  });
}

export function nodeStatus(node: ClusterNode): Status {
  if (node.fence) return { label: 'fenced', tone: 'bad' };
  if (!node.up) return { label: 'down', tone: 'bad' };
  if (node.maintenance) return { label: 'maintenance', tone: 'warn' };
  if (node.drain) return { label: node.drain.done ? 'drained' : 'draining', tone: 'warn' };
  return node.enabled ? { label: 'up', tone: 'good' } : { label: 'cordoned', tone: 'warn' };
}

export function NodeBadges({ node }: { node: ClusterNode }): VNode {
  return (
    <>
      <Badge {...nodeStatus(node)} />
      {node.role !== 'voter' && <span class="badge outline">{node.role}</span>}
      {node.witness && <span class="badge outline">witness</span>}
      {node.hypervisor?.kind === 'simulated' && !node.witness && <span class="badge outline">simulated</span>}
    </>
  );
}

export function totalOf(nodes: ClusterNode[], resource: string): { used: number; total: number } {
  const sum = (field: 'used' | 'capacity'): number =>
    nodes.reduce((total, node) => total + (node.inventory[resource]?.[field] ?? 0), 0);
  return { used: sum('used'), total: sum('capacity') };
}

export function NodeMeters({ node }: { node: ClusterNode }): VNode {
  if (node.witness) return <p class="muted">A witness votes, but runs no VMs.</p>;
  return (
    <>
      {RESOURCES.map(({ key, label, format }) => (
        <Meter key={key} label={label} format={format} {...totalOf([node], key)} />
      ))}
    </>
  );
}
