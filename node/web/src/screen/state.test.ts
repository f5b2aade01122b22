import { expect, test } from 'vitest';
import type { Vm } from '../api/types';
import { absenceOf, hasDrives } from './state';

function run(present: boolean | null): Partial<Vm> {
  return { status: 'ACTIVE', run_screen: { present, message: null, pending_cds: [] } };
}

test.each<[Partial<Vm>, string | undefined, boolean]>([
  [{}, 'This VM has no screen', false],
  [{ cell_up: false }, 'This VM is unreachable', false],
  [{ screen: true }, 'The screen is off', true],
  [{ screen: true, ...run(null) }, undefined, true],
  [{ screen: true, ...run(false) }, 'This VM was started without a screen', false],
  [run(true), undefined, true],
  [run(null), undefined, true],
])('the run takes precedence over the setting: %j', (fields, title, drives) => {
  const vm = { status: 'SHUTOFF', ...fields } as Vm;
  expect([absenceOf(vm)?.title, hasDrives(vm)]).toEqual([title, drives]);
});
