// Decides from the reports of a cell whether it needs attention, and why. A missing report is never "good".

import type { Cell, Finding, NodeUpdates, Rollout } from '../api/types';
import { hostWorkByCell, type Revision, revisionsByCell } from '../rollouts/revisions';
import { count, duration, listed } from '../text/units';

export const TOPICS = ['health', 'backups', 'releases', 'updates', 'rollouts'] as const;
export type Topic = (typeof TOPICS)[number];

/** The worst comes first. `info` is routine work, and `none` means that the topic does not apply to the cell. */
export const LEVELS = ['bad', 'warn', 'unknown', 'info', 'good', 'none'] as const;
export type Level = (typeof LEVELS)[number];

/** The text does not name the cell, so that cells with the same reasons can share a row. */
type Note = [level: Level, text?: string];

export interface Reason {
  topic: Topic;
  level: Level;
  text: string;
}

export interface Assessment {
  cell: Cell;
  level: Level;
  levels: Record<Topic, Level>;
  /** The worst comes first. */
  reasons: Reason[];
}

export interface Reports {
  cells: Cell[];
  hosts?: NodeUpdates[];
  rollouts?: Rollout[];
  /** The top's own check. */
  findings?: Finding[];
  /** The releases that the top runs. */
  releases?: string[];
}

/** A daily schedule has missed a run after this time. */
const OLD_BACKUP_MS = 36 * 3_600_000;

export function needsAttention(level: Level): boolean {
  return level === 'bad' || level === 'warn';
}

export function worst(levels: Level[]): Level {
  return LEVELS.find((level) => levels.includes(level)) ?? 'good';
}

export function newestRelease({ cells, releases = [] }: Reports): string | undefined {
  const all = new Set([...releases, ...cells.flatMap(({ hosts }) => hosts?.releases ?? [])]);
  // The padding makes 0.10.0 newer than 0.9.0, and the tilde makes 1.0.0 newer than 1.0.0-rc1.
  const key = (release: string): string => `${release.replace(/\d+/g, (digits) => digits.padStart(6, '0'))}~`;
  return [...all].sort((a, b) => (key(a) < key(b) ? 1 : -1))[0];
}

function health({ up, up_changed_at, faulty_nodes = [], nodes, nodes_up, problems }: Cell): Note[] {
  const notes = faulty_nodes.flatMap(({ name, faults }) =>
    faults.map(({ cause }): Note => ['bad', `${name}: ${cause}`]),
  );
  if (!up) {
    const awayMs = Math.max(60_000, Date.now() - Date.parse(up_changed_at));
    const away = awayMs < 90_000 ? 'about a minute' : duration(awayMs);
    return [...notes, ['bad', `Unreachable for ${away}, so its state is unknown`]];
  }
  if (nodes_up < nodes && !problems?.nodes_down?.length) {
    notes.push(['bad', `${count(nodes - nodes_up, 'node is', 'nodes are')} down`]);
  }
  if (!problems) return [...notes, ['unknown', 'Does not report its problems']];
  const { failing, warnings, headlines } = problems;
  const levelAt = (index: number): Level => (index < failing ? 'bad' : 'warn');
  notes.push(...headlines.map((headline, index): Note => [levelAt(index), headline]));
  const more = failing + warnings - headlines.length;
  if (more > 0) notes.push([levelAt(headlines.length), count(more, 'further problem')]);
  if (nodes_up < nodes) notes.push(['bad']);
  return notes;
}

/** The kinds of problems that the record of a cell also shows. */
const REPORTED_KINDS = ['cell-down', 'cell-unhealthy', 'cell-node-fault', 'cell-ahead'];

/** Only the top notices some problems, for example that a replaced machine has returned. */
function seenByTop({ problems }: Cell, findings: Finding[] = []): Note[] {
  const isReported = (kind = ''): boolean =>
    REPORTED_KINDS.includes(kind) || (kind === 'cell-warning' && Boolean(problems?.warnings));
  return findings
    .filter(({ problem }) => !isReported(problem?.kind))
    .map(({ level, message }) => [level === 'wrong' ? 'bad' : 'warn', message]);
}

export function backups({ vms_without_backup: without, oldest_backup_at: oldest, problems }: Cell): Note[] {
  // A cell that can report problems can also report backups.
  if (typeof without !== 'number') return [problems ? ['none'] : ['unknown', 'Does not report its backups']];
  const notes: Note[] = without > 0 ? [['warn', `${count(without, 'VM has', 'VMs have')} no backup`]] : [];
  const ageMs = oldest ? Date.now() - Date.parse(oldest) : 0;
  if (ageMs > OLD_BACKUP_MS) notes.push(['warn', `A VM has had no backup for ${duration(ageMs)}`]);
  return notes;
}

function releases({ hosts, upgrade_advice }: Cell, newest?: string): Note[] {
  const [release, other] = hosts?.releases ?? [];
  const notes: Note[] = upgrade_advice ? [['warn', 'Runs a release that is no longer tested with this top']] : [];
  if (!release) notes.push(['unknown', 'Does not report its release']);
  else if (other) notes.push(['warn', `Runs several releases: ${listed(hosts?.releases ?? [], 3)}`]);
  else if (release !== newest) notes.push(['info', `Runs ${release} instead of ${newest}`]);
  return notes;
}

const HOST_NOTES: [NodeUpdates['status'], Level, string, string][] = [
  ['failed', 'bad', 'host has a failed update', 'hosts have a failed update'],
  ['security-updates', 'warn', 'host needs security updates', 'hosts need security updates'],
  ['updates', 'info', 'host has updates', 'hosts have updates'],
];

function updates(cell: Cell, hosts: NodeUpdates[] = []): Note[] {
  const having = (wanted: NodeUpdates['status']): number => hosts.filter(({ status }) => status === wanted).length;
  const notes = HOST_NOTES.filter(([status]) => having(status) > 0).map(
    ([status, level, one, many]): Note => [level, count(having(status), one, many)],
  );
  const reboots = Math.max(having('needs-reboot'), cell.hosts?.pending_reboots.length ?? 0);
  if (reboots > 0) notes.push(['warn', `${count(reboots, 'host needs', 'hosts need')} a reboot`]);
  if (hosts.length === 0 || having('unknown') > 0) notes.push(['unknown', 'Host updates are unknown']);
  return notes;
}

function siteNote({ site, state }: NonNullable<Cell['sites']>[number]): Note {
  if (state === 'current') return ['good'];
  if (state === 'failed') return ['bad', `The rollout of ${site} has failed`];
  if (state === 'ahead') return ['warn', `Has a rollout of ${site} that this top has lost`];
  if (state === 'unknown') return ['unknown', `The revision of ${site} is unknown`];
  return ['info', `The rollout of ${site} is not finished`];
}

function revisionNote({ site, pending }: Revision): Note {
  const state = !pending ? 'current' : pending.stage === 'failed' ? 'failed' : 'updating';
  return siteNote({ project: '', site, state });
}

/** Before cluster version 8, only the list of rollouts has the revisions. */
function rollouts({ sites }: Cell, revisions: Revision[] = [], hostWork: Revision[] = []): Note[] {
  const notes = [...(sites?.length ? sites.map(siteNote) : revisions.map(revisionNote)), ...hostWork.map(revisionNote)];
  return notes.length > 0 ? notes : [['none']];
}

/** The cells that need attention come first, and among them those whose VMs are affected now. */
export function assess(reports: Reports): Assessment[] {
  const newest = newestRelease(reports);
  const hosts = Map.groupBy(reports.hosts ?? [], ({ cell }) => cell);
  const findings = Map.groupBy(reports.findings ?? [], ({ problem }) => problem?.subject_id);
  const [revisions, hostWork] = [revisionsByCell(reports.rollouts ?? []), hostWorkByCell(reports.rollouts ?? [])];
  const rank = (level: Level): number => LEVELS.indexOf(level);
  const all = reports.cells.map((cell): Assessment => {
    const ofRollouts = rollouts(cell, revisions.get(cell.name), hostWork.get(cell.name));
    const outdated: Note[] = [['unknown']];
    const notes: Record<Topic, Note[]> = {
      health: [...health(cell), ...seenByTop(cell, findings.get(cell.id))],
      backups: cell.up ? backups(cell) : outdated,
      releases: cell.up ? releases(cell, newest) : outdated,
      updates: cell.up ? updates(cell, hosts.get(cell.name)) : outdated,
      rollouts: cell.up ? ofRollouts : ofRollouts.map((note) => (note[0] === 'good' ? ['unknown'] : note)),
    };
    const levels = Object.fromEntries(TOPICS.map((topic) => [topic, worst(notes[topic].map(([level]) => level))]));
    const reasons = TOPICS.flatMap((topic) =>
      notes[topic].flatMap(([level, text]) => (text ? { topic, level, text } : [])),
    );
    return {
      cell,
      level: worst(Object.values(levels)),
      levels: levels as Assessment['levels'],
      reasons: reasons.sort((a, b) => rank(a.level) - rank(b.level)),
    };
  });
  const topicRank = ({ reasons: [first] }: Assessment): number => (first ? TOPICS.indexOf(first.topic) : 0);
  return all.sort(
    (a, b) => rank(a.level) - rank(b.level) || topicRank(a) - topicRank(b) || (a.cell.name < b.cell.name ? -1 : 1),
  );
}

/** Cells with the same reasons. */
export interface Group {
  key: string;
  cells: Cell[];
  reasons: Reason[];
}

function shownReasons({ cell, level, levels, reasons }: Assessment, topic?: Topic): Reason[] {
  if (!topic)
    return reasons.filter((one) => (needsAttention(level) ? needsAttention(one.level) : one.level === 'unknown'));
  const ofTopic = reasons.filter((one) => one.topic === topic);
  const isAway = !cell.up && ofTopic.length === 0 && levels[topic] === 'unknown';
  return isAway ? [{ topic, level: 'unknown', text: 'Unknown while unreachable' }] : ofTopic;
}

/** Without a topic, routine work is left out. */
export function grouped(assessments: Assessment[], topic?: Topic): Group[] {
  const groups = new Map<string, Group>();
  for (const one of assessments) {
    const reasons = shownReasons(one, topic);
    if (reasons.length === 0) continue;
    const key = JSON.stringify(reasons);
    const group = groups.get(key) ?? { key, cells: [], reasons };
    group.cells.push(one.cell);
    groups.set(key, group);
  }
  const rank = ({ reasons }: Group): number => LEVELS.indexOf(worst(reasons.map(({ level }) => level)));
  return [...groups.values()].sort((a, b) => rank(a) - rank(b));
}
