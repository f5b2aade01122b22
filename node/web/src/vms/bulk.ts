// The actions that apply to one VM or to many.

import { write } from '../api/client';
import { asProblem, type Problem } from '../api/problem';
import type { Vm } from '../api/types';
import { holm } from '../text/command';
import { count, gibibytes, listed } from '../text/units';
import { deletionText } from '../trash/retention';
import { allows, fullName, operandOf, statusOf } from './vm-state';

const PARALLEL_REQUESTS = 3;

/** `forceFlag` is the option that skips the guest's shutdown, or the trash. */
export const POWER_ACTIONS = {
  start: { label: 'Start', progressive: 'Starting', forceFlag: undefined },
  stop: { label: 'Stop', progressive: 'Stopping', forceFlag: 'force' },
  reboot: { label: 'Reboot', progressive: 'Rebooting', forceFlag: 'hard' },
  delete: { label: 'Delete', progressive: 'Deleting', forceFlag: 'purge' },
} as const;

export type PowerAction = keyof typeof POWER_ACTIONS;

export function isPowerAction(name: string): name is PowerAction {
  return Object.hasOwn(POWER_ACTIONS, name);
}

/** Why the action does not apply to this VM. Undefined if it does. */
export function skipReason(action: PowerAction, vm: Vm): string | undefined {
  if (allows(vm, action)) return undefined;
  if (action === 'delete' && vm.protected) return 'it is protected';
  return vm.operation ? 'an operation is running on it' : `its status is ${statusOf(vm).label}`;
}

/** One line per project, because names are looked up in one project at a time. */
export function bulkCommand(action: PowerAction, vms: Vm[], isForced: boolean): string {
  const { forceFlag } = POWER_ACTIONS[action];
  const force = forceFlag ? { [forceFlag]: isForced } : {};
  const namesIn = (project: string): string[] => vms.filter((vm) => vm.project === project).map(operandOf);
  const projects = [...new Set(vms.map((vm) => vm.project))];
  return projects.map((project) => holm(`vm ${action}`, namesIn(project), { ...force, project })).join('\n');
}

/** Whether the trash can keep anything of the VM. Its volumes are not deleted with it. */
export function hasRootDisk(vm: Vm): boolean {
  return vm.flavor.disk_gib > 0 && Boolean(vm.node);
}

/** `trashMs` is the time of this cluster's trash, if it is known. */
export function deletionCost(vms: Vm[], trashMs: number | undefined, isPurged: boolean): string[] {
  const diskless = vms.filter((vm) => !hasRootDisk(vm)).map(fullName);
  const isPermanent = isPurged || diskless.length === vms.length;
  const unstarted = vms.filter((vm) => hasRootDisk(vm) && vm.run === 0).map(fullName);
  const hasCells = vms.some((vm) => vm.cell);
  const disks = vms.map((vm) => vm.flavor.disk_gib).filter((sizeGib) => sizeGib > 0);
  const snapshots = vms.flatMap((vm) => vm.snapshots ?? []).length;
  const volumes = vms.flatMap((vm) => vm.volumes ?? []);
  const running = vms.filter((vm) => vm.power === 'on' && vm.node).length;
  const lost = [
    count(vms.length, 'VM'),
    disks.length > 0 && `${count(disks.length, 'root disk')} (${gibibytes(disks.reduce((a, b) => a + b))})`,
    snapshots > 0 && count(snapshots, 'snapshot'),
  ].flatMap((part) => part || []);
  return [
    deletionText(new Intl.ListFormat('en-GB').format(lost), hasCells ? undefined : trashMs, isPermanent),
    !isPermanent && hasCells && 'Each cell has its own trash.',
    !isPermanent &&
      trashMs !== 0 &&
      diskless.length > 0 &&
      `You cannot restore VMs that have no root disk: ${listed(diskless)}.`,
    !isPermanent &&
      trashMs !== 0 &&
      unstarted.length > 0 &&
      `VMs that have never started may have no disk yet, and you then cannot restore them: ${listed(unstarted)}.`,
    running > 0 && `${count(running, 'running VM is', 'running VMs are')} powered off first.`,
    volumes.length > 0 && `These volumes are kept: ${listed(volumes)}.`,
  ].flatMap((line) => line || []);
}

interface Reply {
  warnings?: string[];
  trash_ms?: number | null;
}

export function request(action: PowerAction, vm: Vm, isForced = false): Promise<Reply> {
  const path = { vm: vm.id };
  switch (action) {
    case 'start':
      return write('post', '/v1/vms/{vm}/start', { path });
    case 'stop':
      return write('post', '/v1/vms/{vm}/stop', { path, body: { force: isForced } });
    case 'reboot':
      return write('post', '/v1/vms/{vm}/reboot', { path, body: { hard: isForced } });
    case 'delete':
      return write('delete', '/v1/vms/{vm}', { path, query: { purge: isForced || undefined } });
  }
}

export interface BulkResult {
  accepted: Vm[];
  failed: { vm: Vm; problem: Problem }[];
  /** The VMs that were left out after the cluster stopped responding. */
  unsent: Vm[];
  warnings: string[];
  /** The shortest time for which a trash keeps the disks of a deleted VM. Absent if no trash keeps any. */
  trashMs?: number;
}

/** Every VM ends up in exactly one list of the result. A refusal for one VM does not stop the others. */
export async function requestAll(
  vms: Vm[],
  send: (vm: Vm) => Promise<Reply>,
  onProgress: (done: number) => void,
): Promise<BulkResult> {
  const result: BulkResult = { accepted: [], failed: [], unsent: [...vms], warnings: [] };
  let isClusterGone = false;
  async function work(): Promise<void> {
    while (!isClusterGone) {
      const vm = result.unsent.shift();
      if (!vm) return;
      try {
        const { warnings = [], trash_ms } = await send(vm);
        if (trash_ms) result.trashMs = Math.min(trash_ms, result.trashMs ?? trash_ms);
        result.warnings.push(...warnings.filter((warning) => !result.warnings.includes(warning)));
        result.accepted.push(vm);
      } catch (error) {
        const problem = asProblem(error);
        result.failed.push({ vm, problem });
        isClusterGone ||= problem.isTemporary;
      }
      onProgress(result.accepted.length + result.failed.length);
    }
  }
  await Promise.all(Array.from({ length: PARALLEL_REQUESTS }, work));
  return result;
}
