import { expect, test } from 'vitest';
import { bytes } from './units';

test('bytes use the largest unit that fits', () => {
  expect([0, 1023, 1536, 2 ** 30].map(bytes)).toEqual(['0 B', '1,023 B', '1.5 KiB', '1 GiB']);
});
