// The setting `screen` applies to a VM's next start. `run_screen` describes the guest that runs now.

import type { Vm } from '../api/types';
import { isUnreachable, statusOf } from '../vms/vm-state';

export const SCREEN_LABEL = 'Screen, keyboard and mouse';
export const SCREEN_HELP = 'Also adds two CD drives. To migrate the VM live, eject its CDs first.';

export interface Absence {
  title: string;
  text: string;
  /** The form that helps, and the label of its link. */
  remedy?: [panel: string, label: string];
}

/** Why the VM has no screen to connect to. */
export function absenceOf(vm: Vm): Absence | undefined {
  const run = vm.run_screen;
  if (run && run.present !== false) return undefined;
  if (isUnreachable(vm)) return { title: 'This VM is unreachable', text: 'Its node or its cell does not respond.' };
  if (!vm.screen) {
    return {
      title: 'This VM has no screen',
      text: 'A screen shows graphical installers, desktops and the reason why a guest does not boot.',
      remedy: ['screen', 'Add a screen'],
    };
  }
  if (run)
    return {
      title: 'This VM was started without a screen',
      text: run.message ?? '',
      remedy: ['reboot', 'Reboot the VM'],
    };
  return {
    title: 'The screen is off',
    text: `The screen opens when the VM is running. Its status is ${statusOf(vm).label}.`,
  };
}

/** Without CD drives, an ISO is a disk, and its ejection restarts the guest. An unreported run may have them. */
export function hasDrives({ screen, run_screen }: Vm): boolean {
  return run_screen ? run_screen.present !== false : Boolean(screen);
}

export function screenSummary(vm: Vm): string {
  if (vm.screen) return hasDrives(vm) ? 'On' : 'On, but the running guest has none';
  return hasDrives(vm) ? 'On until the next start' : 'Off';
}
