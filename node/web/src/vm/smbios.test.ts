import { expect, test } from 'vitest';
import { identityOf, smbiosChanges } from './smbios';

test('an identity keeps its exact texts, and omits empty ones', () => {
  expect(identityOf({ uuid: ' ', serial: 'A1 ', sku: '' })).toStrictEqual({ serial: 'A1 ' });
});

test('the command names only the changed keys', () => {
  const old = { serial: 'A1', product: 'Till', sku: '7' };
  expect(smbiosChanges(old, { serial: 'A1', manufacturer: 'Dell, Inc.', sku: '8' })).toEqual([
    'manufacturer=Dell, Inc.',
    'product=',
    'sku=8',
  ]);
  expect(smbiosChanges(old, old)).toEqual([]);
});
