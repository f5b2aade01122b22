import { expect, test } from 'vitest';
import type { Rollout } from '../api/types';
import { hostWorkByCell, revisionsByCell } from './revisions';

const rollout = (id: string, stage: string, is_undo = false) =>
  ({ id, site: 'shop', project: 'default', is_undo, cells: [{ cell: 'berlin', stage }] }) as Rollout;
const revision = (...rollouts: Rollout[]) => revisionsByCell(rollouts).get('berlin');

test('a cell keeps its revision until a later rollout succeeds', () => {
  const first = rollout('1', 'succeeded');
  expect(revision(first, rollout('2', 'succeeded'))).toEqual([{ site: 'shop', applied: '2' }]);
  expect(revision(first, rollout('2', 'failed'))).toEqual([
    { site: 'shop', applied: '1', pending: { rollout: '2', stage: 'failed', isUndo: false } },
  ]);
  expect(revision(first, rollout('2', 'skipped'))).toEqual([{ site: 'shop', applied: '1' }]);
});

test('an undone rollout does not count', () => {
  expect(revision(rollout('1', 'succeeded'), rollout('2', 'succeeded', true))).toEqual([
    { site: 'shop', applied: '1' },
  ]);
  expect(revision(rollout('1', 'succeeded', true))).toEqual([]);
});

test('an upgrade is not a revision, and is listed until it succeeds', () => {
  const upgrade = (id: string, stage: string) => ({ ...rollout(id, stage), site: '(release)' });
  const work = (...rollouts: Rollout[]) => hostWorkByCell(rollouts).get('berlin');
  expect(revision(rollout('1', 'succeeded'), upgrade('2', 'failed'))).toEqual([{ site: 'shop', applied: '1' }]);
  expect(work(rollout('1', 'failed'), upgrade('2', 'failed'))).toEqual([
    { site: 'Upgrade', pending: { rollout: '2', stage: 'failed', isUndo: false } },
  ]);
  expect(work(upgrade('2', 'failed'), upgrade('3', 'succeeded'))).toEqual([]);
});
