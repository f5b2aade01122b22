import { expect, test } from 'vitest';
import type { Cell, Finding, NodeUpdates } from '../api/types';
import { assess, grouped, newestRelease, type Reports } from './assessment';

function cell(name: string, changes: Partial<Cell> = {}): Cell {
  const now = new Date().toISOString();
  const healthy = {
    up: true,
    up_changed_at: now,
    nodes: 1,
    nodes_up: 1,
    problems: { failing: 0, warnings: 0, headlines: [] as string[] },
    oldest_backup_at: now,
    vms_without_backup: 0,
    hosts: { releases: ['0.6.0'], pending_reboots: [] as string[] },
  };
  return { id: name, name, ...healthy, ...changes } as Cell;
}

function assessed(cells: Cell[], more: Partial<Reports> = {}) {
  const hosts = cells.map(({ name }): NodeUpdates => ({ cell: name, status: 'up-to-date', notes: [] }));
  return assess({ cells, hosts, ...more });
}

test('a healthy cell without a rollout has not finished one', () => {
  expect(assessed([cell('a')])[0]).toMatchObject({ level: 'good', levels: { rollouts: 'none' }, reasons: [] });
});

test('the last report of an unreachable cell does not count', () => {
  const away = cell('a', { up: false, sites: [{ project: 'default', site: 'shop', state: 'current' }] });
  expect(assessed([away])[0]?.levels).toEqual({
    health: 'bad',
    backups: 'unknown',
    releases: 'unknown',
    updates: 'unknown',
    rollouts: 'unknown',
  });
});

test('a cell that is too old to report is unknown', () => {
  const old = cell('a', { problems: null, hosts: null, vms_without_backup: null, oldest_backup_at: null });
  expect(assess({ cells: [old] })[0]?.levels).toEqual({
    health: 'unknown',
    backups: 'unknown',
    releases: 'unknown',
    updates: 'unknown',
    rollouts: 'none',
  });
});

test('a VM without a recent backup needs attention', () => {
  const cells = [cell('a', { vms_without_backup: 1 }), cell('b', { oldest_backup_at: '2020-01-01T00:00:00Z' })];
  expect(assessed(cells).map(({ level }) => level)).toEqual(['warn', 'warn']);
});

test('a problem that only the top notices is a reason', () => {
  const finding = (kind: string) => ({ level: 'note', message: kind, problem: { kind, subject_id: 'a' } }) as Finding;
  const findings = ['cell-ignores-tokens', 'cell-ahead'].map(finding);
  expect(assessed([cell('a')], { findings })[0]?.reasons).toEqual([
    { topic: 'health', level: 'warn', text: 'cell-ignores-tokens' },
  ]);
});

test('cells with the same reasons share a row, and the worst come first', () => {
  const cells = [
    cell('a', { vms_without_backup: 1 }),
    cell('b'),
    cell('c', { vms_without_backup: 1 }),
    cell('d', { nodes: 2 }),
  ];
  expect(grouped(assessed(cells)).map((group) => group.cells.map(({ name }) => name))).toEqual([['d'], ['a', 'c']]);
});

test('an older release is listed only under its topic', () => {
  const all = assessed([cell('a')], { releases: ['0.7.0'] });
  expect(grouped(all)).toEqual([]);
  expect(grouped(all, 'releases')[0]?.reasons[0]?.text).toBe('Runs 0.6.0 instead of 0.7.0');
});

test('releases are compared by their numbers', () => {
  expect(newestRelease({ cells: [], releases: ['0.9.0', '0.10.0-rc1', '0.10.0'] })).toBe('0.10.0');
});
