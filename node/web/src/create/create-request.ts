// Turns the form for a new VM into a request, and into the command that has the same effect.

import type { CreateVm } from '../api/types';
import { holm } from '../text/command';
import { parseMebibytes, sizeArgument } from '../text/units';

/** What happens to the VM when its node fails. */
export type Protection = 'pinned' | 'stateless' | 'replicated';

/** Empty texts leave the choice to the cluster. */
export interface VmDraft {
  name: string;
  project: string;
  image: string;
  vcpus: string;
  memory: string;
  diskGib: string;
  keypair: string;
  protection: Protection;
  network: string;
  securityGroups: string[];
  node: string;
  description: string;
}

const PROTECTIONS: Record<Protection, Partial<CreateVm>> = {
  pinned: {},
  stateless: { availability: 'failover', disk_loss: 'recreate' },
  replicated: { copies: 2 },
};

export function createRequest(draft: VmDraft): CreateVm {
  const groups = draft.securityGroups.length > 0 ? draft.securityGroups : undefined;
  return {
    name: draft.name,
    image: draft.image,
    vcpus: Number(draft.vcpus),
    memory_mib: parseMebibytes(draft.memory),
    disk_gib: draft.diskGib ? Number(draft.diskGib) : undefined,
    keypairs: draft.keypair ? [draft.keypair] : undefined,
    networks: draft.network || groups ? [{ network: draft.network || 'default', security_groups: groups }] : undefined,
    node: draft.node || undefined,
    description: draft.description || undefined,
    ...PROTECTIONS[draft.protection],
  };
}

export function createCommand(draft: VmDraft): string {
  const request = createRequest(draft);
  return holm('vm create', [draft.name || 'NAME'], {
    image: draft.image || 'IMAGE',
    vcpus: draft.vcpus,
    memory: request.memory_mib ? sizeArgument(request.memory_mib) : 'SIZE',
    disk: draft.diskGib && `${draft.diskGib}G`,
    keypair: draft.keypair,
    availability: request.availability,
    'disk-loss': request.disk_loss,
    copies: request.copies,
    network: draft.network,
    'security-group': draft.securityGroups,
    node: draft.node,
    description: draft.description,
    project: draft.project,
  });
}

/** The first of `vm-1`, `vm-2` and so on that is not taken. */
export function freeName(taken: string[]): string {
  const names = new Set(taken);
  let number = 1;
  while (names.has(`vm-${number}`)) number += 1;
  return `vm-${number}`;
}
