import { expect, test } from 'vitest';
import { parseRate, rateError } from './rates';

test('a rate counts bytes unless it names bits', () => {
  expect(['10Mbit', '64 kbps', '10MB/s', 'fast'].map(parseRate)).toEqual([1_250_000, 8000, 10_485_760, undefined]);
  expect(['10Mbit', '10MB/s', '10Mb/s'].filter(rateError)).toEqual(['10Mb/s']);
});
