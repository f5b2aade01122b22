import { expect, test } from 'vitest';
import type { Vm } from '../api/types';
import { type Entry, entryOf, filterVms, sortEntries } from './filter';

const ANY = { search: '', status: '', node: '', project: '' };

function entry(name: string, more: Partial<Vm> = {}): Entry {
  const common = { project: 'default', status: 'ACTIVE', flavor: { memory_mib: 1024 }, image: { name: 'debian' } };
  return entryOf({ name, ...common, ...more } as Vm);
}

test('names are sorted by their numbers, and without regard to case', () => {
  const sorted = ['db', 'db-2', 'db2', 'Web-9', 'web-10', 'web-011', 'web-a'];
  const entries = sorted.toReversed().map((name) => entry(name));
  expect(sortEntries(entries, '').map(({ vm }) => vm.name)).toEqual(sorted);
});

test('a column sorts before the name', () => {
  const entries = [entry('a', { node: 'n10' }), entry('c', { node: 'n2' }), entry('b', { node: 'n2' })];
  expect(sortEntries(entries, 'node').map(({ vm }) => vm.name)).toEqual(['b', 'c', 'a']);
  expect(sortEntries(entries, '-node').map(({ vm }) => vm.name)).toEqual(['a', 'c', 'b']);
});

test('every word and every field must match', () => {
  const entries = [
    entry('till-1', { tags: ['Shop'], cell: 'east', node: 'n1' }),
    entry('till-2', { tags: ['shop'], status: 'SHUTOFF' }),
    entry('till-3'),
  ];
  const names = (filter: object): string[] => filterVms(entries, { ...ANY, ...filter }).map((vm) => vm.name);
  expect(names({ search: ' SHOP  till' })).toEqual(['till-1', 'till-2']);
  expect(names({ search: 'shop', status: 'shut off' })).toEqual(['till-2']);
  expect(names({ node: 'east/n1' })).toEqual(['till-1']);
  expect(names({ project: 'other' })).toEqual([]);
});
