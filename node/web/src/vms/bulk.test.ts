import { expect, test } from 'vitest';
import { Problem, type ProblemCode } from '../api/problem';
import type { Vm } from '../api/types';
import { bulkCommand, deletionCost, requestAll } from './bulk';

const vms = ['a', 'b', 'c', 'd', 'e'].map((name) => ({ name, project: name === 'b' ? 'shop' : 'default' }) as Vm);

async function outcome(code: ProblemCode, failing: string): Promise<string[]> {
  const send = async (vm: Vm): Promise<object> => {
    if (failing.includes(vm.name)) throw new Problem(code, 'refused');
    return {};
  };
  const { accepted, failed, unsent } = await requestAll(vms, send, () => undefined);
  return [accepted, failed.map(({ vm }) => vm), unsent].map((some) => some.map((vm) => vm.name).join(''));
}

test('a refusal does not stop the other VMs', async () => {
  expect(await outcome('wrong_state', 'a')).toEqual(['bcde', 'a', '']);
});

test('an unavailable cluster leaves the rest unsent', async () => {
  expect(await outcome('unavailable', 'abcde')).toEqual(['', 'abc', 'de']);
});

test('each project gets its own command', () => {
  expect(bulkCommand('reboot', vms.slice(0, 3), true)).toBe(
    'holm vm reboot a c --hard\nholm vm reboot b --hard --project shop',
  );
});

test('a VM in a cell is named with its cell', () => {
  const till = { id: '0a1b', name: 'till', project: 'default', cell: 'harbour' } as Vm;
  expect(bulkCommand('delete', [till], false)).toBe('holm vm delete till@harbour');
});

const web = { name: 'web', node: 'n1', flavor: { disk_gib: 2 } } as Vm;

test.each([
  ['is on', web, 3_600_000, false, 'The trash keeps the data for 1 hour'],
  ['is off', web, 0, false, 'The trash is off, so Holm permanently deletes the data.'],
  ['is unknown', web, undefined, false, 'If the trash is on'],
  ['belongs to a cell', { ...web, cell: 'harbour' }, 3_600_000, false, 'If the trash is on'],
  ['is skipped', web, 3_600_000, true, 'This permanently deletes 1 VM'],
  ['gets no disk', { ...web, node: null }, 3_600_000, false, 'This permanently deletes 1 VM'],
])('a deletion states its cost if the trash %s', (_, vm, trashMs, isPurged, text) => {
  expect(deletionCost([vm], trashMs, isPurged)[0]).toContain(text);
});
