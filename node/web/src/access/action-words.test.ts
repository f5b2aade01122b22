import { expect, test } from 'vitest';
import { actionWords } from './action-words';

test('sizes and durations replace the names of fields', () => {
  expect(actionWords({ summary: 'Change VM a_gib 1: memory_mib 1536, ttl_s 7200', what: '' })).toBe(
    'Change VM a_gib 1: memory 1.5 GiB, valid for 2 hours',
  );
});
