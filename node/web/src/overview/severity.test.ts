import { expect, test } from 'vitest';
import type { VmRisk } from '../api/types';
import { bySeverity, verdicts } from './severity';

test('an unreachable VM follows its node and precedes every tip', () => {
  const sorted = bySeverity([
    { check: 'copies', level: 'note', message: 'install DRBD' },
    { check: 'quorum', level: 'note', message: '2 of 3 voters respond' },
    { check: 'clocks', level: 'wrong', message: 'n1 is 5 s ahead' },
    { check: 'nodes', level: 'wrong', message: 'n2 does not respond' },
    { check: 'vms', level: 'note', message: '1 UNREACHABLE' },
  ]);
  expect(sorted.map(({ check }) => check)).toEqual(['nodes', 'clocks', 'vms', 'quorum', 'copies']);
});

test.each([
  ['recoverable', null, 'no problems'],
  ['accepted', null, 'no problems'],
  ['at-risk', null, '1 VM at risk'],
  ['lapsed', 'more', 'at least 1 VM at risk'],
  ['unknown', null, 'risks partly unknown'],
  ['recoverable', 'more', 'risks partly unknown'],
])('a passed check above a VM that is %s, with the next page %s, reads "%s"', (status, next, label) => {
  expect(verdicts([], { data: { items: [{ status } as VmRisk], next } })).toMatchObject([{ label }]);
});

test('a passed check has no verdict until the risks are read', () => {
  expect(verdicts([], {})).toEqual([]);
});
