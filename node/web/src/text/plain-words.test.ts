import { expect, test } from 'vitest';
import { plainWords, spacedWords } from './plain-words';

const ID = '01936b2a-7c00-7000-8000-000000000001';
const plain = (text: string): string => plainWords(text, (id) => (id === ID ? 'till' : undefined));

test('internal terms become plain words', () => {
  expect(plain('on n2 at epoch 50')).toBe('on n2');
  expect(plain('Placed on n3 at revision 96')).toBe('Placed on n3');
  expect(plain('as of 2026-12-29T11:40:27.474Z')).not.toContain('T11');
  expect(plain('from n1 to n2, epoch 7')).toBe('from n1 to n2');
  expect(plain('MEMORY_MB: wants 4096')).toBe('memory in MiB: wants 4096');
  expect(plain(`from the backup of VM ${ID}`)).toBe('from the backup of VM till');
  expect(plain(`operation ${ID.replace(/1$/, '2')}`)).toBe('operation …000002');
  expect(['DiskReadOnly', 'vm-failed-over'].map(spacedWords)).toEqual(['Disk read only', 'VM failed over']);
});

test('names that contain such a term stay as they are', () => {
  expect(plain('VM test-VCPU and VMS-2 have CUSTOM_VCPU')).toBe('VM test-VCPU and VMS-2 have CUSTOM_VCPU');
});
