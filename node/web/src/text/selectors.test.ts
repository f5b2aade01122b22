import { expect, test } from 'vitest';
import { meetsAll, selectorTerms, selectorText } from './selectors';

test('a shown selector splits into its requirements', () => {
  const text = selectorText([
    { key: 'region', operator: 'In', values: ['north'] },
    { key: 'shop', operator: 'NotIn', values: ['a', 'b'] },
    { key: 'test', operator: 'DoesNotExist' },
    { key: 'tills', operator: 'Gt', values: ['2'] },
  ]);
  expect(selectorTerms(text)).toEqual(['region=north', 'shop notin (a,b)', '!test', 'tills>2']);
});

test('only a blank text means no limit', () => {
  expect([selectorTerms(' '), selectorTerms(',')]).toEqual([[], ['', '']]);
});

test.each([
  ['In', 'region', 'north', true],
  ['NotIn', 'region', 'north', false],
  ['NotIn', 'tier', 'gold', true],
  ['Exists', 'constructor', '', false],
  ['DoesNotExist', 'tier', '', true],
  ['Gt', 'tills', '9', true],
  ['Lt', 'test', '9', false],
] as const)('labels are matched as in the daemon: %s %s %s', (operator, key, value, expected) => {
  expect(meetsAll([{ key, operator, values: [value] }], { region: 'north', tills: '12', test: '' })).toBe(expected);
});
