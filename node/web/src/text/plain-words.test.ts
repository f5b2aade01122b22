import { expect, test } from 'vitest';
import { eventDetails, spacedWords } from './plain-words';

test('names of conditions become words', () => {
  expect(['DiskReadOnly', 'vm-failed-over'].map(spacedWords)).toEqual(['Disk read only', 'VM failed over']);
  expect(['vm-usb-unavailable', 'Usb'].map(spacedWords)).toEqual(['VM USB unavailable', 'USB']);
});

test('only the code of an event selects other words', () => {
  const message = 'on n2 at epoch 50';
  expect(eventDetails({ message, message_code: 'placed', message_args: { node: 'n2', epoch: 50 } })).toBe('on n2');
  expect(eventDetails({ message })).toBe(message);
});

test('ids among the arguments of an event are shortened', () => {
  const id = '01936b2a-7c00-7000-8000-000000000002';
  expect(eventDetails({ message: `operation ${id}`, message_args: { id } })).toBe('operation …000002');
  expect(eventDetails({ message: id })).toBe(id);
});

test('sizes replace the names of fields', () => {
  const args = { vcpus: 2, memory_mib: 2048, disk_gib: 20 };
  expect(eventDetails({ message: '', message_code: 'resized_to', message_args: args })).toBe(
    'to 2 vCPUs, 2 GiB of memory and a root disk of 20 GiB',
  );
});
