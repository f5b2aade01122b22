import { expect, test } from 'vitest';
import { memoryError, parseGibibytes, parseMemory } from './sizes';

test('sizes are read as the command reads them', () => {
  expect(['2048', '512M', ' 1.5 GiB ', '2g', '1TB', '1.7G', '2Gi'].map(parseMemory)).toEqual([
    2048, 512, 1536, 2048, 1_048_576, 1742, 2048,
  ]);
  expect(['20', '1.5G', '1T', '500M'].map(parseGibibytes)).toEqual([20, 2, 1024, 1]);
  expect(['2', '', '0G', '-1G', '0.5M', '1,5G', '4 GX', '1e3'].filter(parseMemory)).toEqual([]);
});

test('a small bare number gets a hint about its unit', () => {
  expect(memoryError('2')).toBe('A VM needs at least 16 MiB. For GiB, write `2G`.');
  expect(memoryError('1,5G')).toBe('Use a decimal point, as in `1.5G`.');
});
