import type { Finding } from '../api/types';
import type { RiskQuery } from '../risks/risk-card';
import { count } from '../text/units';
import type { Status } from '../widgets/badge';

/** The checks that concern running VMs and their data come first. Tips about features come last. */
const CHECKS = ['quorum', 'vms', 'nodes', 'disks', 'leader', 'states', 'backups', 'restores', 'cells', 'shutdown'];

const TONES = ['bad', 'warn', 'info', 'good'] as const;

/** The API reports warnings, unreachable VMs and limits of guests as notes, because they do not fail the check. */
export function toneOf({ level, check, problem }: Finding): (typeof TONES)[number] {
  if (level === 'note')
    return check === 'vms' || check === 'guests' || problem?.severity === 'warning' ? 'warn' : 'info';
  return level === 'wrong' ? 'bad' : 'good';
}

export function isAboutCells({ check, problem }: Finding): boolean {
  return check === 'cells' || problem?.subject_kind === 'cell';
}

export function bySeverity(findings: Finding[]): Finding[] {
  const place = ({ check }: Finding): number => (CHECKS.includes(check) ? CHECKS.indexOf(check) : CHECKS.length);
  return findings.toSorted((a, b) => TONES.indexOf(toneOf(a)) - TONES.indexOf(toneOf(b)) || place(a) - place(b));
}

function checkVerdict(findings: Finding[]): Status | undefined {
  const failing = findings.filter((finding) => finding.level === 'wrong');
  if (failing.some((finding) => !finding.unknown)) return { label: count(failing.length, 'problem'), tone: 'bad' };
  if (failing.length > 0) return { label: 'could not find out', tone: 'bad' };
  const warnings = findings.filter((finding) => toneOf(finding) === 'warn').length;
  return warnings > 0 ? { label: count(warnings, 'warning'), tone: 'warn' } : undefined;
}

/** A passed check is not enough for "no problems". Every VM must also be assessed, and none may be at risk. */
export function verdicts(findings: Finding[], { data, problem }: RiskQuery): Status[] {
  const found = [checkVerdict(findings) ?? []].flat();
  const atRisk = data?.items.filter(({ status }) => status === 'at-risk' || status === 'lapsed').length;
  if (atRisk) found.push({ label: `${data?.next ? 'at least ' : ''}${count(atRisk, 'VM')} at risk`, tone: 'warn' });
  if (found.length > 0 || !(data || problem)) return found;
  const isUnknown =
    problem ||
    data?.next ||
    data?.items.some(({ status }) => status === 'unknown') ||
    findings.some(({ check, unknown }) => unknown && check === 'cells');
  return [isUnknown ? { label: 'risks partly unknown', tone: 'neutral' } : { label: 'no problems', tone: 'good' }];
}
