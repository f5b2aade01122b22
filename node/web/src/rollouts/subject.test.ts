import { expect, test } from 'vitest';
import type { Rollout } from '../api/types';
import { canUndo, subjectOf, summaryOf } from './subject';

const rollout = (fields: Partial<Rollout>) => ({ state: 'done', is_undo: false, ...fields }) as Rollout;

test.each<[Partial<Rollout>, string, string]>([
  [{ site: 'shop' }, 'shop', 'Site file shop'],
  [{ site: '(release)', release: '0.5.1' }, 'release 0.5.1', 'Release 0.5.1'],
  [{ site: '(reboot)', reboot: 'pending' }, 'reboots', 'Reboot of the hosts that need it'],
  [
    { site: '(release)', release: '0.5.1', reboot: 'all' },
    'release 0.5.1 and reboots',
    'Release 0.5.1 and a reboot of all hosts',
  ],
])('the rollout %j is named after its work', (fields, subject, summary) => {
  expect([subjectOf(rollout(fields)), summaryOf(rollout(fields))]).toEqual([subject, summary]);
});

test('only the rollout of a site file can be undone', () => {
  expect(['shop', '(release)', '(reboot)'].map((site) => canUndo(rollout({ site })))).toEqual([true, false, false]);
});
