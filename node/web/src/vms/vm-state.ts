// Interprets a VM's record for people.

import { remoteCell } from '../api/remote';
import type { Vm } from '../api/types';
import { holm } from '../text/command';
import { count, gibibytes, mebibytes } from '../text/units';
import type { Status } from '../widgets/badge';

const TASKS: Record<NonNullable<Vm['task_state']>, string> = {
  scheduling: 'scheduling',
  spawning: 'starting',
  'powering-on': 'starting',
  'powering-off': 'stopping',
  rebooting: 'rebooting',
  deleting: 'deleting',
  restarting: 'restarting',
  moving: 'moving',
};

const STATUSES: Record<Vm['status'], Status> = {
  BUILD: { label: 'building', tone: 'info' },
  ACTIVE: { label: 'active', tone: 'good' },
  PAUSED: { label: 'paused', tone: 'neutral' },
  SHUTOFF: { label: 'shut off', tone: 'neutral' },
  ERROR: { label: 'error', tone: 'bad' },
  MIGRATING: { label: 'migrating', tone: 'info' },
  DELETING: { label: 'deleting', tone: 'info' },
};

/** Whether the scheduler has found no node for the VM so far. */
export function isWaiting(vm: Vm): boolean {
  return vm.task_state === 'scheduling' && vm.refusals.length > 0;
}

export function isUnreachable(vm: Vm): boolean {
  return vm.node_up === false || vm.cell_up === false;
}

export function statusOf(vm: Vm): Status {
  if (isUnreachable(vm)) return { label: 'unreachable', tone: 'bad' };
  if (isWaiting(vm)) return { label: 'waiting', tone: 'warn' };
  if (vm.migration) return STATUSES.MIGRATING;
  if (vm.task_state) return { label: TASKS[vm.task_state], tone: 'info' };
  return STATUSES[vm.status];
}

export function isSimulated(vm: Vm): boolean {
  return vm.hypervisor?.kind === 'simulated';
}

/** Lists do not include the allowed actions of VMs in cells. The cell then decides when it gets the request. */
export function allows(vm: Vm, action: string): boolean {
  return !vm.phase || (vm.allowed_actions ?? []).includes(action);
}

/** The size that the guest has now. The record has the requested one, which may wait for a restart. */
export function presentSize({ flavor, pending }: Vm): Pick<Vm['flavor'], 'vcpus' | 'memory_mib' | 'disk_gib'> {
  if (!pending) return flavor;
  return { vcpus: pending.current_vcpus, memory_mib: pending.current_memory_mib, disk_gib: pending.current_disk_gib };
}

export function needsRestart({ pending, replication }: Vm): boolean {
  return Boolean(pending?.needs_restart) || replication?.state === 'restart_needed';
}

export function sizeOf(vm: Vm): string {
  const flavor = presentSize(vm);
  const disk = flavor.disk_gib > 0 ? [`${gibibytes(flavor.disk_gib)} disk`] : [];
  return [count(flavor.vcpus, 'vCPU'), mebibytes(flavor.memory_mib), ...disk].join(' · ');
}

export function addressesOf(vm: Vm): string[] {
  return (vm.ports ?? []).flatMap((port) => port.ip ?? []);
}

/** The name for headings, confirmations and notices, such as `till@berlin`. */
export function fullName(vm: Vm): string {
  return remoteCell ? `${vm.name}@${remoteCell}` : operandOf(vm);
}

/** How a command names the VM. In a managed cell, `--in-cell` names the cell. */
export function operandOf(vm: Vm): string {
  return vm.cell ? `${vm.name}@${vm.cell}` : vm.name;
}

/** A `holm` command whose first operand is this VM. */
export function vmCommand(
  verb: string,
  vm: Vm,
  options: Parameters<typeof holm>[2] = {},
  operands: string[] = [],
): string {
  return holm(verb, [operandOf(vm), ...operands], { ...options, project: vm.project });
}
