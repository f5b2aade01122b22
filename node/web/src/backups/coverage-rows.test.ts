import { expect, test } from 'vitest';
import type { Backup } from '../api/types';
import { coverageRows } from './coverage-rows';

const status = (name: string, schedules: string[], problems: string[] = []) => ({
  id: name,
  name,
  project: 'default',
  schedules,
  problems,
});
const backup = (vm: string | null, vm_id: string, taken_at: string) =>
  ({ vm, vm_id, project: 'default', taken_at }) as Backup;

test('problems come first, and a deleted VM appears once with its latest backup', () => {
  const rows = coverageRows(
    [status('fine', ['daily']), status('unscheduled', []), status('failing', ['daily'], ['the store is full'])],
    [
      backup('gone', 'g', '1'),
      backup('gone', 'g', '2'),
      backup('old-name', 'fine', '1'),
      backup('fine', 'before-restore', '1'),
      backup(null, '', '2'),
    ],
  );
  expect(rows.map(({ name }) => name)).toEqual(['failing', 'unscheduled', 'fine', 'gone']);
  expect(rows[3]).toEqual({ project: 'default', name: 'gone', lastBackupAt: '2' });
});
