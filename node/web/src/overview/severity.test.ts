import { expect, test } from 'vitest';
import { bySeverity } from './severity';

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
