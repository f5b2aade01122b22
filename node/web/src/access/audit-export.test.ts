import { expect, test } from 'vitest';
import type { AuditLog } from '../api/types';
import { exportLog } from './audit-export';

const RECORD = {
  id: '1',
  at: '2027-01-02T03:04:05.678Z',
  from: 'local',
  node: 'n1',
  what: 'POST /v1/vms',
  left_out: 0,
};

function page(changes: Partial<AuditLog> = {}): AuditLog {
  return { items: [{ ...RECORD, actor: '=anna', status: 403 }], unanswered: [], revision: 1, ...changes };
}

test('an export reads every page', async () => {
  const { text, records, warnings } = await exportLog(async (marker) => page({ next: marker ? null : 'next' }));
  expect([records, warnings]).toEqual([2, []]);
  expect(text).toContain(`\r\n"2027-01-02 03:04:05","POST /v1/vms","'=anna","refused 403"`);
});

test('the file states its limit and each gap once', async () => {
  const gappy = page({ next: 'next', gaps: [{ message: 'a gap' }], unanswered: [{ node: 'n2', reason: 'down' }] });
  const lines = (await exportLog(async () => gappy, 2)).text.split('\r\n');
  expect(lines.filter((line) => line.startsWith('"INCOMPLETE"')).map((line) => line.split('"')[3])).toEqual([
    'This export has only the newest 2 records. Choose a shorter period for the others.',
    'a gap',
    'Node n2: down',
  ]);
});
