// Exports the audit log as CSV. The file itself states what it lacks, because it is passed on without the page.

import type { AuditLog, AuditRecord } from '../api/types';
import { csv } from '../text/csv';
import { number } from '../text/units';
import { actionWords } from './action-words';

const RECORDS_MAX = 20_000;

export function missingParts({ gaps = [], unanswered }: AuditLog): string[] {
  return [...gaps.map((gap) => gap.message), ...unanswered.map(({ node, reason }) => `Node ${node}: ${reason}`)];
}

export function resultOf({ status }: AuditRecord): string {
  if (!status) return 'unknown';
  return status < 400 ? 'accepted' : `${status < 500 ? 'refused' : 'error'} ${status}`;
}

const COLUMNS: Record<string, (record: AuditRecord) => string | null | undefined> = {
  'Time (UTC)': ({ at }) => new Date(at).toISOString().slice(0, 19).replace('T', ' '),
  Action: actionWords,
  Caller: ({ actor }) => actor,
  Result: resultOf,
  Reason: ({ reason }) => reason,
  Cell: ({ cell }) => cell,
  Project: ({ project }) => project,
  Records: ({ names }) => names?.join(', '),
  'Dry run': ({ dry_run }) => (dry_run ? 'yes' : 'no'),
  'Similar requests omitted': ({ left_out }) => String(left_out),
  Address: ({ from }) => from,
  Node: ({ node }) => node,
  Request: ({ what }) => what,
  'Request id': ({ id }) => id,
};

export interface Export {
  text: string;
  records: number;
  warnings: string[];
}

export async function exportLog(readPage: (marker?: string) => Promise<AuditLog>, max = RECORDS_MAX): Promise<Export> {
  const records: AuditRecord[] = [];
  const missing = new Set<string>();
  let marker: string | undefined;
  do {
    const page = await readPage(marker);
    records.push(...page.items);
    for (const part of missingParts(page)) missing.add(part);
    marker = page.next ?? undefined;
  } while (marker && records.length < max);
  const cut = `This export has only the newest ${number(records.length)} records. Choose a shorter period for the others.`;
  const warnings = [...(marker ? [cut] : []), ...missing];
  const titles = Object.keys(COLUMNS);
  const rows = [
    titles,
    ...warnings.map((warning) => ['INCOMPLETE', warning, ...titles.slice(2).fill('')]),
    ...records.map((record) => Object.values(COLUMNS).map((column) => column(record) ?? '')),
  ];
  return { text: csv(rows), records: records.length, warnings };
}
