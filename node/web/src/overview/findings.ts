// The findings of `holm check` that follow from the REST API of one node. Pure.
// The command also contacts every node to compare clocks, leaders and states, which a web page may not do.

import type { AccessStatus, Cell, Cluster, ClusterNode, NPlusOneVerdict, Vm } from '../api/types';
import { count, listed } from '../text/units';
import { isUnreachable, isWaiting } from '../vms/vm-state';

export interface Finding {
  level: 'problem' | 'note' | 'ok';
  check: string;
  message: string;
  /** The path of the page with the details. */
  page?: string[];
}

export interface ClusterFacts {
  cluster: Cluster;
  nodes: ClusterNode[];
  cells: Cell[];
  access: AccessStatus;
  capacity: NPlusOneVerdict;
}

/** Conditions that do not restrict a node's work. */
const INFORMATIONAL = ['BinaryReplaced', 'ClockJump'];
const LEVELS: Finding['level'][] = ['problem', 'note', 'ok'];

/** The worst findings come first. `facts` is absent for a user who cannot see the cluster. */
export function findings(facts: ClusterFacts | undefined, vms: Vm[], hasQuorum: boolean): Finding[] {
  const all = [...(facts ? clusterFindings(facts, vms, hasQuorum) : []), ...vmFindings(vms)];
  return all.sort((a, b) => LEVELS.indexOf(a.level) - LEVELS.indexOf(b.level));
}

function* clusterFindings(facts: ClusterFacts, vms: Vm[], hasQuorum: boolean): Generator<Finding> {
  const { cluster, nodes, cells, access, capacity } = facts;
  yield quorum(nodes, hasQuorum);
  for (const node of nodes) yield* nodeFindings(node);

  const failover = vms.filter((vm) => vm.availability === 'failover' && !vm.cell).length;
  if (failover > 0 && nodes.length < 3) {
    yield {
      level: 'problem',
      check: 'failover',
      message: `The cluster has ${count(failover, 'failover VM')}, but failover needs at least 3 nodes.`,
    };
  } else if (capacity.vms > 0) {
    yield { level: capacity.holds ? 'ok' : 'note', check: 'failover', message: capacity.summary, page: ['what-if'] };
  }
  if (cluster.freeze && !cluster.freeze.over) {
    yield {
      level: 'note',
      check: 'failover',
      message: `Failover is frozen: ${cluster.freeze.reason ?? 'no reason was given'}.`,
    };
  }

  const versions = [...new Set(nodes.flatMap((node) => node.version ?? []))];
  if (versions.length > 1) {
    yield {
      level: 'problem',
      check: 'versions',
      message: `The nodes run different releases: ${listed(versions)}. Finish the upgrade.`,
    };
  } else if (cluster.upgrade) {
    yield {
      level: 'note',
      check: 'versions',
      message: `The cluster version is ${cluster.version}. Run \`holm cluster upgrade\` to raise it to ${cluster.upgrade.version}.`,
    };
  }

  const simulated = nodes
    .filter((node) => !node.witness && node.hypervisor?.kind === 'simulated')
    .map((node) => node.name);
  if (simulated.length > 0)
    yield {
      level: 'note',
      check: 'hypervisors',
      message: `VMs on ${listed(simulated)} are simulated and run no guests.`,
    };
  for (const { node, advice } of cluster.recovery?.unreported_nodes ?? []) {
    yield { level: 'problem', check: 'recovery', message: `${node} has not reported since the recovery. ${advice}` };
  }
  if (cluster.recovery?.blocked_vms.length) {
    yield {
      level: 'problem',
      check: 'recovery',
      message: `${count(cluster.recovery.blocked_vms.length, 'VM')} cannot start after the recovery. Run \`holm check\` for the reason.`,
    };
  }
  for (const { name } of cells.filter((cell) => !cell.up)) {
    yield {
      level: 'problem',
      check: 'cells',
      message: `${name} is disconnected. Its VMs keep running, and it reconnects automatically.`,
      page: ['cells'],
    };
  }
  if (access.mode !== 'closed' && !nodes.every((node) => /^(127\.|\[::1\])/.test(node.api_addr))) {
    yield {
      level: 'note',
      check: 'access',
      message: 'The cluster is open. Anyone who can reach a node has full control. Run `holm access close`.',
    };
  }
}

function quorum(nodes: ClusterNode[], hasQuorum: boolean): Finding {
  if (!hasQuorum)
    return {
      level: 'problem',
      check: 'quorum',
      message: 'No leader responds, so the cluster accepts no changes. Run `holm check`.',
    };
  const voters = nodes.filter((node) => node.role === 'leader' || node.role === 'voter');
  const up = voters.filter((node) => node.up).length;
  const spare = up - (Math.floor(voters.length / 2) + 1);
  const loss =
    spare > 0
      ? `The cluster can tolerate the loss of ${spare} more.`
      : 'The cluster stops accepting changes if one more fails.';
  return {
    level: spare > 0 && up === voters.length ? 'ok' : 'note',
    check: 'quorum',
    message: `${up} of ${voters.length} voters respond. ${loss}`,
  };
}

function* nodeFindings(node: ClusterNode): Generator<Finding> {
  const { name, fence, drain, hypervisor } = node;
  const about = (level: Finding['level'], check: string, message: string): Finding => ({
    level,
    check,
    message,
    page: ['nodes', name],
  });
  if (!node.up)
    yield about('problem', 'nodes', `${name} is down. Check its power and network, and that holmd is running.`);
  else if (drain) yield about('note', 'nodes', `${name} ${drain.done ? 'is drained' : 'is being drained'}.`);
  else if (!node.enabled) yield about('note', 'nodes', `${name} is cordoned, and accepts no new VMs.`);
  if (fence)
    yield about('note', 'failover', `${name} is fenced. It lost ${count(fence.lost.length, 'VM')} to failover.`);
  if (!node.witness && hypervisor?.kind === 'cloud-hypervisor' && hypervisor.reason) {
    yield about('problem', 'hypervisors', `Cloud Hypervisor cannot run on ${name}: ${hypervisor.reason}`);
  }
  if (!node.witness && node.capabilities?.firmware === 'none') {
    yield about(
      'note',
      'guests',
      `Disk images cannot boot on ${name}, because the firmware is missing. Run \`holmd install-hypervisor\` there.`,
    );
  }
  for (const [condition, { message }] of Object.entries(node.conditions)) {
    if (condition !== 'KvmMissing')
      yield about(INFORMATIONAL.includes(condition) ? 'note' : 'problem', 'conditions', `${name}: ${message}`);
  }
}

type VmCheck = [level: Finding['level'], check: string, description: string, applies: (vm: Vm) => unknown];

const isUnprotected = (vm: Vm): boolean =>
  vm.replication?.survives_failure === false && vm.replication.state !== 'removing';

const VM_CHECKS: VmCheck[] = [
  [
    'problem',
    'failover',
    'could not fail over, because no other node fits',
    (vm) => isWaiting(vm) && vm.recovery?.failing_over,
  ],
  [
    'problem',
    'copies',
    'would not survive the failure of a node',
    (vm) => isUnprotected(vm) && vm.replication?.state !== 'resynchronising',
  ],
  ['problem', 'copies', 'with copies that differ', (vm) => vm.replication?.verification?.needs_repair],
  ['problem', 'vms', 'with an overdue task', (vm) => vm.recovery?.overdue],
  ['problem', 'snapshots', 'with a failing snapshot schedule', (vm) => vm.snapshot_schedule?.failure],
  ['problem', 'restores', 'with an unfinished restore', (vm) => vm.restore?.awaits_disk && vm.restore.place],
  ['note', 'copies', 'with a copy that is catching up', (vm) => vm.replication?.state === 'resynchronising'],
  ['note', 'vms', 'in ERROR', (vm) => vm.status === 'ERROR'],
  ['note', 'vms', 'waiting, because no node fits', (vm) => isWaiting(vm) && !vm.recovery?.failing_over],
  ['note', 'vms', 'unreachable', isUnreachable],
];

function vmFindings(vms: Vm[]): Finding[] {
  const found = VM_CHECKS.flatMap(([level, check, description, applies]): Finding[] => {
    const some = vms.filter(applies);
    const page = some.length === 1 ? ['vms', ...some.map((vm) => vm.id)] : ['vms'];
    return some.length > 0
      ? [
          {
            level,
            check,
            message: `${count(some.length, 'VM')} ${description}: ${listed(some.map((vm) => vm.name))}`,
            page,
          },
        ]
      : [];
  });
  return found.length > 0
    ? found
    : [{ level: 'ok', check: 'vms', message: 'No VM is in ERROR, waiting or unreachable.' }];
}
