// The browser tests cannot create replicated VMs, because those need DRBD.

import { expect, test } from 'vitest';
import type { LostCopy, Move, Vm } from '../api/types';
import { type Fate, predictedFates } from './fates';

const replicated = { id: '1', flavor: { disk_gib: 10 }, replication: { survives_failure: true } } as Vm;
const move: Move = { vm: 'db', vm_id: '1', from: 'n1', to: 'n2', by_itself: true, refusals: [] };
const copy: LostCopy = { vm: 'db', vm_id: '1', node: 'n1', is_last: false };

function lose(vm: Vm, vms: Move[], lost_copies: LostCopy[] = []): Fate[] {
  return predictedFates({ lose: ['n1'], drain: [], vms, lost_copies, fits: 0, stranded: 0, revision: 1, summary: '' }, [
    vm,
  ]);
}

test('a replicated VM moves with its data', () => {
  expect(lose(replicated, [move], [copy])).toMatchObject([{ outcome: 'moves', to: 'n2' }]);
});

test('a VM that loses its last current copy stops', () => {
  expect(lose(replicated, [move], [{ ...copy, is_last: true }])).toMatchObject([{ outcome: 'stops' }]);
});

test('a VM on another node loses only its second copy', () => {
  expect(lose(replicated, [], [copy])).toMatchObject([
    { outcome: 'stays', why: 'Stays on its node, but loses its second copy on n1.' },
  ]);
});

test('a VM with one copy loses its root disk and snapshots', () => {
  const why = 'Restarts from its image. It loses its root disk and 1 snapshot.';
  expect(lose({ ...replicated, replication: null, snapshots: ['a'] }, [move])).toMatchObject([
    { outcome: 'loses-data', why },
  ]);
});

test('a failover VM that fits nowhere stops', () => {
  expect(lose(replicated, [{ ...move, to: null }])).toMatchObject([{ outcome: 'stops', why: 'No other node fits.' }]);
});
