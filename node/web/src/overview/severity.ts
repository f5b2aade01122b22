import type { Finding } from '../api/types';

/** The checks that concern running VMs and their data come first. Tips about features come last. */
const CHECKS = ['quorum', 'vms', 'nodes', 'disks', 'leader', 'states', 'backups', 'restores', 'cells', 'shutdown'];

const TONES = ['bad', 'warn', 'info', 'good'] as const;

/** The API reports warnings, unreachable VMs and limits of guests as notes, because they do not fail the check. */
export function toneOf({ level, check, problem }: Finding): (typeof TONES)[number] {
  if (level === 'note')
    return check === 'vms' || check === 'guests' || problem?.severity === 'warning' ? 'warn' : 'info';
  return level === 'wrong' ? 'bad' : 'good';
}

export function bySeverity(findings: Finding[]): Finding[] {
  const place = ({ check }: Finding): number => (CHECKS.includes(check) ? CHECKS.indexOf(check) : CHECKS.length);
  return findings.toSorted((a, b) => TONES.indexOf(toneOf(a)) - TONES.indexOf(toneOf(b)) || place(a) - place(b));
}
