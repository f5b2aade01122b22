// Works out what a failure or a drain means for each VM, from the cluster's prediction and the VM's disks.

import type { DrainProgress, LeftVm, Move, Vm, WhatIf } from '../api/types';
import { count } from '../text/units';

export type Outcome = 'moves' | 'loses-data' | 'stops' | 'stays';

export interface Fate {
  id: string;
  name: string;
  outcome: Outcome;
  /** The node on which the VM runs afterwards, if it moves. */
  to?: string;
  why: string;
}

type Verdict = Omit<Fate, 'id' | 'name'>;

const STAYS: Record<NonNullable<Move['stays']>, Verdict> = {
  off: { outcome: 'stays', why: 'Stays on the node, powered off.' },
  'stops-or-kept': { outcome: 'stops', why: 'Pinned. The drain stops it, unless you choose to keep or migrate it.' },
  stops: { outcome: 'stops', why: 'The drain shuts it down. Its disks stay on the node.' },
  kept: { outcome: 'stays', why: 'Keeps running on the node.' },
  leaving: { outcome: 'stays', why: 'Is already moving to another node.' },
};

/** A VM that starts on another node without a migration keeps its root disk only if that has a second copy. */
function restart(vm: Vm | undefined, to: string | undefined): Verdict {
  if (vm?.replication) return { outcome: 'moves', to, why: 'Restarts from the second copy of its disks.' };
  if (vm?.flavor.disk_gib === 0) return { outcome: 'moves', to, why: 'Restarts. It has no root disk to lose.' };
  const snapshots = vm?.snapshots?.length ? ` and ${count(vm.snapshots.length, 'snapshot')}` : '';
  return { outcome: 'loses-data', to, why: `Restarts from its image. It loses its root disk${snapshots}.` };
}

function noNodeFits(refusals: Move['refusals']): string {
  const [first] = refusals;
  return first ? `No other node fits (${first.node}: ${first.message}).` : 'No other node fits.';
}

function verdictOf(move: Move, prediction: WhatIf, vm: Vm | undefined): Verdict {
  if (move.stays) return STAYS[move.stays];
  if (prediction.drain.includes(move.from)) {
    if (!move.by_itself) return { outcome: 'stays', why: 'Stays until an administrator moves it.' };
    return move.to
      ? { outcome: 'moves', to: move.to, why: 'Moves with its disks, and keeps running if possible.' }
      : { outcome: 'stays', why: `Keeps running and blocks the drain. ${noNodeFits(move.refusals)}` };
  }
  if (prediction.lost_copies?.some((copy) => copy.vm_id === move.vm_id && copy.is_last)) {
    return {
      outcome: 'stops',
      why: 'No current copy of its disks remains. Its latest data is lost unless the node returns.',
    };
  }
  if (!move.by_itself) {
    const down =
      vm?.power === 'off' ? 'Is off, and cannot start until the node returns.' : 'Is down until the node returns.';
    const hasOnlyCopy = !vm?.replication && vm?.disks?.length !== 0;
    return { outcome: 'stops', why: hasOnlyCopy ? `${down} Its disks exist only there.` : down };
  }
  return move.to ? restart(vm, move.to) : { outcome: 'stops', why: noNodeFits(move.refusals) };
}

export function predictedFates(prediction: WhatIf, vms: Vm[]): Fate[] {
  const byId = new Map(vms.map((vm) => [vm.id, vm]));
  const fates = new Map<string, Fate>();
  for (const move of prediction.vms) {
    fates.set(move.vm_id, { id: move.vm_id, name: move.vm, ...verdictOf(move, prediction, byId.get(move.vm_id)) });
  }
  for (const { vm_id: id, vm: name, node, is_last } of prediction.lost_copies ?? []) {
    const verdict: Verdict = is_last
      ? {
          outcome: 'stops',
          why: `Its only current copy is on ${node}. Its latest data is lost unless that node returns.`,
        }
      : { outcome: 'stays', why: `Stays on its node, but loses its second copy on ${node}.` };
    if (!fates.has(id)) fates.set(id, { id, name, ...verdict });
  }
  return [...fates.values()];
}

function drainVerdict({ next, migration, refusals, to: destination }: LeftVm, vm: Vm | undefined): Verdict {
  const to = destination ?? undefined;
  if (next === 'kept') return STAYS.kept;
  if (next === 'stops' || next === 'stopping') return STAYS.stops;
  if (next === 'stuck')
    return { outcome: 'stays', why: `Blocks the drain: ${migration?.reason ?? noNodeFits(refusals)}` };
  // A cell of an earlier release describes only the moves of a drain that migrates all VMs.
  if (!migration) return restart(vm, to);
  const downtime = migration.downtime ? ` Downtime: ${migration.downtime}.` : '';
  return { outcome: 'moves', to, why: `${howItMoves(migration)}${downtime}` };
}

function howItMoves({ live, running }: NonNullable<LeftVm['migration']>): string {
  if (live) return 'Migrates with its disks while it keeps running.';
  if (live !== false) return 'Moves with its disks.';
  return running ? 'Shuts down, migrates with its disks, and starts again.' : 'Migrates with its disks, and stays off.';
}

export function drainFates(progress: DrainProgress, vms: Vm[]): Fate[] {
  const byId = new Map(vms.map((vm) => [vm.id, vm]));
  return progress.left.map((left) => ({ id: left.id, name: left.name, ...drainVerdict(left, byId.get(left.id)) }));
}
