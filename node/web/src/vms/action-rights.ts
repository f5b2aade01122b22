import { may } from '../session/session';

const POWER = ['start', 'stop', 'reboot', 'pause', 'resume'];

/** Whether the user's role includes an action on VMs. `action` is the name of its form. */
export function mayDo(action: string): boolean {
  if (action === 'snapshot') return may('POST /v1/vms/{vm}/snapshots');
  return may(POWER.includes(action) ? 'POST /v1/vms/{vm}/reboot' : 'PATCH /v1/vms/{vm}');
}
