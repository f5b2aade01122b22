import { expect, test } from 'vitest';
import { selectorTerms, selectorText } from './selectors';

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
