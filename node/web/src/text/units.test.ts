import { expect, test } from 'vitest';
import { bytes, parseMebibytes } from './units';

test('sizes are binary and need a unit', () => {
  expect(['512M', ' 1.5 GiB ', '2g', '1TB'].map(parseMebibytes)).toEqual([512, 1536, 2048, 1_048_576]);
  expect(['2', '', '0G', '-1G', '0.5M', '1,5G', '4 GX'].filter(parseMebibytes)).toEqual([]);
});

test('bytes use the largest unit that fits', () => {
  expect([0, 1023, 1536, 2 ** 30].map(bytes)).toEqual(['0 B', '1,023 B', '1.5 KiB', '1 GiB']);
});
