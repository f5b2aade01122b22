import { expect, test } from 'vitest';
import type { BackupRepository } from '../api/types';
import { recoverySheet } from './recovery-sheet';

test('the sheet installs the hypervisor on the new machine', () => {
  const repository = { name: 'nas', location: '/mnt/backup' } as BackupRepository;
  expect(recoverySheet(repository, 'plant', undefined)).toMatch(/^holmd init --restore .* --install-hypervisor/m);
});
