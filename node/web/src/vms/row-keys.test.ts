import { expect, test } from 'vitest';
import { RowKeys } from './row-keys';

test('a row keeps its VM while the list changes by itself', () => {
  const keys = new RowKeys();
  expect(keys.assign(['a', 'b', 'c'], '')).toEqual([0, 1, 2]);
  expect(keys.assign(['b', 'new', 'c'], '')).toEqual([1, 3, 2]);
});

test('another search reuses the rows', () => {
  const keys = new RowKeys();
  keys.assign(['a', 'b'], '');
  expect(keys.assign(['x', 'a', 'y'], 'search')).toEqual([0, 1, 2]);
});
