import { expect, test } from 'vitest';
import type { ReleaseUpgrade } from '../api/types';
import { actionOf, isShown } from './release-state';

const upgrade = (fields: Partial<ReleaseUpgrade>) =>
  ({ state: 'running', phase: 'trying', ...fields }) as ReleaseUpgrade;

test.each([
  ['staging', 'cancel-upgrade'],
  ['soaking', 'cancel-upgrade'],
  ['committing', undefined],
  ['finishing', undefined],
  ['returning', undefined],
] as const)('an upgrade that is %s has the action %s', (phase, action) => {
  expect(actionOf(upgrade({ phase }), true)).toBe(action);
});

test('only a failure with an alert can be acknowledged', () => {
  expect(actionOf(upgrade({ state: 'failed' }), true)).toBe('acknowledge-upgrade');
  expect(actionOf(upgrade({ state: 'failed' }), false)).toBeUndefined();
  expect(actionOf(upgrade({ state: 'succeeded' }), true)).toBeUndefined();
});

test('a result is shown for a day, or until its alert ends', () => {
  const failed = upgrade({ state: 'failed', ended_at: '2026-03-01T12:00:00Z' });
  expect(isShown(failed, false, Date.parse('2026-03-02T11:00:00Z'))).toBe(true);
  expect(isShown(failed, false, Date.parse('2026-03-02T13:00:00Z'))).toBe(false);
  expect(isShown(failed, true, Date.parse('2026-04-01T12:00:00Z'))).toBe(true);
});
