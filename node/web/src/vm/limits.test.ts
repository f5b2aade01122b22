import { expect, test } from 'vitest';
import { limitOptions, parseLimits, typedLimits } from './limits';

const UNLIMITED = { bandwidth: '', iops: '', allowsNested: true };

test('typed limits become the fields of the request', () => {
  expect(parseLimits({ bandwidth: '50M', iops: ' 500 ', allowsNested: false })).toEqual({
    disk_bytes_per_s: 52_428_800,
    disk_iops: 500,
    no_nested: true,
  });
});

test('an empty field or `none` removes the limit', () => {
  expect(parseLimits({ ...UNLIMITED, bandwidth: 'none', iops: ' ' })).toStrictEqual({});
});

test.each(['0', '50', '1023K', '1.1T', 'fast'])('the bandwidth %s is refused', (bandwidth) => {
  expect(parseLimits({ ...UNLIMITED, bandwidth })).toBeUndefined();
});

test.each(['0', '9', '10000001', '10.5', '1e3'])('%s operations per second are refused', (iops) => {
  expect(parseLimits({ ...UNLIMITED, iops })).toBeUndefined();
});

test.each([
  [1_048_576, '1M'],
  [1_572_864, '1536K'],
  [12_500_000, '12500000'],
  [1_099_511_627_776, '1T'],
])('the form keeps %i bytes per second exactly', (disk_bytes_per_s, bandwidth) => {
  expect(typedLimits({ disk_bytes_per_s }).bandwidth).toBe(bandwidth);
  expect(parseLimits({ ...UNLIMITED, bandwidth })).toEqual({ disk_bytes_per_s });
});

test('the command names only the changed limits', () => {
  const old = { disk_bytes_per_s: 52_428_800, disk_iops: 500, no_nested: true };
  expect(limitOptions(old, { disk_iops: 500 })).toEqual({ 'disk-bandwidth': 'none', nested: 'on' });
  expect(limitOptions(old, old)).toEqual({});
});
