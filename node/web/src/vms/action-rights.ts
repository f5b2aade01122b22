import type { Place } from '../session/rights';
import { may } from '../session/session';

const POWER = ['start', 'stop', 'reboot', 'pause', 'resume'];

/** Whether the user may act on `vm`, or else on some VM. `action` is the name of its form. */
export function mayDo(action: string, vm?: Place): boolean {
  if (action === 'snapshot') return may('POST /v1/vms/{vm}/snapshots', vm);
  return may(POWER.includes(action) ? 'POST /v1/vms/{vm}/reboot' : 'PATCH /v1/vms/{vm}', vm);
}
