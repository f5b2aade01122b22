import { expect, test, vi } from 'vitest';
import { write } from '../api/client';
import type { Vm } from '../api/types';
import { copyActionsOf, copyCommand, copyCost, keepCopy, setCopies, verifyCopies } from './copies';

vi.mock('../api/client');

const single = {
  id: 'id-1',
  name: 'db',
  project: 'shop',
  node: 'n1',
  power: 'on',
  copies: 1,
  flavor: { disk_gib: 20 },
  disks: [
    { kind: 'root', size_gib: 20 },
    { kind: 'volume', size_gib: 5 },
  ],
} as Vm;

function replicated(state: string, stateOnN2 = 'current', more: object = {}): Vm {
  const copies = [
    { node: 'n1', node_up: true, state: 'current' },
    { node: 'n2', node_up: true, state: stateOnN2 },
  ];
  return { ...single, copies: 2, replication: { state, copies, ...more } } as Vm;
}

test.each<[string, Vm, string[]]>([
  ['one copy', single, ['add-copy']],
  ['a copy that is being removed', { ...replicated('removing'), copies: 1 }, ['add-copy']],
  ['two current copies', replicated('protected'), ['verify-copies', 'remove-copy']],
  ['a running verification', replicated('protected', 'current', { operation: 'id-2' }), ['remove-copy']],
  ['an outdated copy', replicated('degraded', 'outdated'), ['remove-copy']],
  ['no provably current copy', replicated('waiting', 'unverified'), ['keep-copy']],
  ['copies in doubt', replicated('in_doubt', 'unverified'), ['keep-copy']],
  ['a deletion under way', { ...single, phase: 'deleting', allowed_actions: [] }, []],
])('a VM with %s offers the actions that apply', (_, vm, actions) => {
  expect(copyActionsOf(vm)).toEqual(actions);
});

test('each action has its command', () => {
  expect(copyCommand('add-copy', single, '')).toBe('holm vm set db --copies 2 --project shop');
  expect(copyCommand('remove-copy', single, '')).toBe('holm vm set db --copies 1 --project shop');
  expect(copyCommand('verify-copies', single, '')).toBe('holm vm copies verify db --project shop');
  expect(copyCommand('keep-copy', single, 'n2')).toBe(
    'holm vm copies keep db --node n2 --accept-data-loss --project shop',
  );
});

test('each action has its request', async () => {
  await Promise.all([setCopies(single, 1), verifyCopies(single), keepCopy(single, 'n2')]);
  const target = { path: { vm: 'id-1' }, project: 'shop' };
  expect(vi.mocked(write).mock.calls).toEqual([
    ['patch', '/v1/vms/{vm}', { ...target, body: { copies: 1 } }],
    ['post', '/v1/vms/{vm}/copies/verify', target],
    ['post', '/v1/vms/{vm}/copies/keep', { ...target, body: { node: 'n2', accept_data_loss: true } }],
  ]);
});

test('a new copy states its space, and the reboot of a running VM', () => {
  expect(copyCost('add-copy', single, '').join()).toMatch(/takes 25 GiB.*reboot/);
  expect(copyCost('add-copy', { ...single, power: 'off' }, '').join()).not.toContain('reboot');
});

test('the cost names the copy that is lost', () => {
  expect(copyCost('remove-copy', replicated('protected'), '')[0]).toContain('deletes the copy on n2.');
  expect(copyCost('keep-copy', replicated('waiting'), 'n2')[0]).toContain('only the copy on n1 has are lost');
});
