// The actions on the copies of a VM's disks: when each applies, what it costs, and its request and command.

import { write } from '../api/client';
import type { Operation, Vm } from '../api/types';
import { gibibytes } from '../text/units';
import { allows, fullName, vmCommand } from '../vms/vm-state';

/** The keys are the names of the forms in the URL. */
export const COPY_ACTIONS = {
  'add-copy': 'Add second copy',
  'verify-copies': 'Verify copies',
  'remove-copy': 'Remove second copy',
  'keep-copy': 'Keep this copy',
} as const;

export type CopyAction = keyof typeof COPY_ACTIONS;

/** The actions that suit the state of the copies. The daemon can still refuse them, for example for lack of space. */
export function copyActionsOf(vm: Vm): CopyAction[] {
  if (!allows(vm, 'set')) return [];
  const { state, copies = [], operation } = vm.replication ?? {};
  if (state === 'waiting' || state === 'in_doubt') return ['keep-copy'];
  if (vm.copies !== 2) return ['add-copy'];
  const isComparable = copies.length === 2 && copies.every((copy) => copy.node_up && copy.state === 'current');
  return isComparable && !operation ? ['verify-copies', 'remove-copy'] : ['remove-copy'];
}

/** `node` is the node whose copy is kept. The other actions do not use it. */
export function copyCommand(action: CopyAction, vm: Vm, node: string): string {
  switch (action) {
    case 'add-copy':
      return vmCommand('vm set', vm, { copies: 2 });
    case 'remove-copy':
      return vmCommand('vm set', vm, { copies: 1 });
    case 'verify-copies':
      return vmCommand('vm copies verify', vm);
    case 'keep-copy':
      return vmCommand('vm copies keep', vm, { node, 'accept-data-loss': true });
  }
}

export function copyCost(action: CopyAction, vm: Vm, node: string): string[] {
  const others = (vm.replication?.copies ?? []).map((copy) => copy.node);
  switch (action) {
    case 'add-copy': {
      const volumesGib = (vm.disks ?? []).reduce((sum, disk) => sum + (disk.kind === 'root' ? 0 : disk.size_gib), 0);
      return [
        `The copy takes ${gibibytes(vm.flavor.disk_gib + volumesGib)} on another node, and more for snapshots. Writes become slower, because each must reach both nodes.`,
        `${fullName(vm)} becomes a failover VM, but is not protected until the copy is complete.`,
        ...(vm.power === 'on'
          ? ['The copy begins only after you reboot the VM with Holm. A reboot from inside the guest is not enough.']
          : []),
      ];
    }
    case 'remove-copy': {
      const deleted = others.filter((other) => other !== vm.node);
      return [
        deleted.length > 0
          ? `This immediately and permanently deletes the copy on ${deleted.join(' and ')}.`
          : 'Holm stops building a second copy.',
        `${fullName(vm)} becomes a pinned VM. It stays down if its node fails, and loses its data if that node's disk fails.`,
      ];
    }
    case 'verify-copies':
      return [
        'Both nodes read all disks of the VM and compare them block by block. The guest keeps running, but its disks can be slower.',
        `If the copies differ, Holm overwrites the other copy with the data on ${vm.node}. The VM is not protected during this repair.`,
      ];
    case 'keep-copy': {
      const lost = others.filter((other) => other !== node);
      const other = lost.length > 0 ? `the copy on ${lost.join(' or ')}` : 'the other copy';
      return [
        `Holm cannot prove that the copy on ${node} has the latest writes. Writes that only ${other} has are lost permanently, because Holm overwrites it.`,
        vm.replication?.state === 'in_doubt'
          ? 'Keep the copy of the node on which the VM ran last.'
          : 'If you can start the other node, do that instead. No data is lost then.',
      ];
    }
  }
}

export function setCopies(vm: Vm, copies: 1 | 2): Promise<Vm> {
  return write('patch', '/v1/vms/{vm}', { path: { vm: vm.id }, project: vm.project, body: { copies } });
}

export function verifyCopies(vm: Vm): Promise<Operation> {
  return write('post', '/v1/vms/{vm}/copies/verify', { path: { vm: vm.id }, project: vm.project });
}

export function keepCopy(vm: Vm, node: string): Promise<Vm> {
  const body = { node, accept_data_loss: true };
  return write('post', '/v1/vms/{vm}/copies/keep', { path: { vm: vm.id }, project: vm.project, body });
}
