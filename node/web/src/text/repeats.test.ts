import { expect, test } from 'vitest';
import { foldRepeats } from './repeats';

test.each([
  ['', ''],
  ['abc', 'a1 b1 c1'],
  ['aaaab', 'a4 b1'],
  ['xabababa', 'x1 a3 b3 a1'],
  ['abca', 'a1 b1 c1 a1'],
])('%s is folded to %s', (letters, expected) => {
  expect(
    foldRepeats([...letters], String)
      .map(({ latest, times }) => latest + times)
      .join(' '),
  ).toBe(expected);
});

test('a folded entry keeps its latest and its earliest occurrence', () => {
  expect(foldRepeats(['a3', 'a2', 'a1'], (entry) => entry.charAt(0))).toEqual([
    { latest: 'a3', earliest: 'a1', times: 3 },
  ]);
});
