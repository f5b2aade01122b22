import { expect, test } from 'vitest';
import { changesOf, changeWords, keyError } from './pairs';

test('only changed keys are sent', () => {
  const before = Object.entries({ kept: '1', changed: '2', removed: '3' });
  const after = Object.entries({ kept: '1', changed: '', added: 'a=b', '': '' });
  expect(changeWords(changesOf(before, after))).toEqual(['changed=', 'added=a=b', 'removed-']);
});

test('a value needs a key of its own', () => {
  const pairs = ['a=1', 'a=2', '=3', '='].map((pair) => pair.split('=') as [string, string]);
  expect(pairs.map((_, index) => keyError(pairs, index))).toEqual([
    undefined,
    'This key is already in the list.',
    'Enter a key for this value.',
    undefined,
  ]);
});
