// Joins the VMs with the backups, so that a deleted VM can be found by its backups.

import type { Backup, BackupStatus } from '../api/types';

export interface CoverageRow {
  project: string;
  name: string;
  /** Absent if the VM no longer exists. */
  status?: BackupStatus;
  lastBackupAt?: string | null;
}

function rank({ status }: CoverageRow): number {
  if (!status) return 3;
  return status.problems.length > 0 ? 0 : status.schedules.length === 0 ? 1 : 2;
}

/** VMs with problems come first, then those without a schedule. Deleted VMs come last. */
export function coverageRows(statuses: BackupStatus[], backups: Backup[]): CoverageRow[] {
  const ids = new Set(statuses.map(({ id }) => id));
  const rows = new Map<string, CoverageRow>(
    statuses.map((status) => [
      `${status.project}/${status.name}`,
      { project: status.project, name: status.name, status, lastBackupAt: status.last_backup_at },
    ]),
  );
  for (const { vm: name, vm_id, project, taken_at } of backups) {
    if (!name || !project || ids.has(vm_id ?? '')) continue;
    const row = rows.get(`${project}/${name}`);
    if (!row || (!row.status && (row.lastBackupAt ?? '') < taken_at))
      rows.set(`${project}/${name}`, { project, name, lastBackupAt: taken_at });
  }
  return [...rows.values()].sort((a, b) => rank(a) - rank(b));
}
