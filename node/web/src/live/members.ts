import { signal } from '@preact/signals';
import type { Cluster } from '../api/types';

/** The cluster as it was last read. It stays available while the node does not respond. */
export const lastCluster = signal<Cluster | undefined>(undefined);

export const isClusterClosed = signal(false);

/** The API names a node that acts by its number, and the leader's work by its controller. */
export function actorName(actor: string): string {
  const id = /^node\/(\d+)$/.exec(actor)?.[1];
  if (!id) return actor.startsWith('controller/') ? 'Holm' : actor;
  const member = lastCluster.value?.members.find((one) => String(one.id) === id);
  return member ? `Holm on ${member.name}` : 'Holm';
}
