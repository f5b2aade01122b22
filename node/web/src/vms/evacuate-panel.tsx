import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { write } from '../api/client';
import type { Vm } from '../api/types';
import { notify, notifyFailure } from '../shell/notices';
import { count, listed } from '../text/units';
import { Callout } from '../widgets/callout';
import { CheckField } from '../widgets/fields';
import { BACKUPS } from '../widgets/next-actions';
import { FormPanel } from '../widgets/panel';
import { hasRootDisk } from './bulk';
import { fullName, vmCommand } from './vm-state';

/** Places the VMs of a dead node again. */
export function EvacuatePanel({ node, vms: listedVms }: { node: string; vms: Vm[] }): VNode {
  // The user confirms exactly what is on the screen.
  const [vms] = useState(listedVms);
  const [isOff, setOff] = useState(false);
  const names = (some: Vm[]): string => listed(some.map(fullName), 20);
  const losing = vms.filter((vm) => hasRootDisk(vm) && !vm.replication);
  const subject = vms.length === 1 ? names(vms) : count(vms.length, 'VM');

  async function submit(): Promise<undefined> {
    const [only] = vms;
    // A single VM may be in a cell.
    if (only && vms.length === 1) {
      const body = { confirm_node_off: true };
      const { warnings } = await write('post', '/v1/vms/{vm}/evacuate', { path: { vm: only.id }, body });
      notify(`Evacuating ${subject}.`, warnings);
      return;
    }
    const body = { vms: vms.map(({ id }) => id), confirm_node_off: true };
    const { items, refused } = await write('post', '/v1/evacuations', { body });
    const warnings = items.flatMap((vm) => vm.warnings ?? []);
    const reasons = refused.map(
      ({ vm, detail, hint }) => `${names(vms.filter(({ id }) => id === vm))}: ${detail}${hint ? ` (${hint})` : ''}`,
    );
    if (refused.length === 0) notify(`Evacuating ${subject}.`, warnings);
    else notifyFailure(`Evacuating only ${items.length} of ${subject}.`, ...reasons, ...warnings);
  }

  return (
    <FormPanel
      title={`Evacuate ${subject}?`}
      isConfirmation
      isDestructive
      isBlocked={!isOff || vms.length === 0}
      submitLabel={`Evacuate ${subject}`}
      onSubmit={submit}
      command={vms.map((vm) => vmCommand('vm evacuate', vm, { 'confirm-node-off': true })).join('\n')}
    >
      <p>
        Holm takes {names(vms)} from {node}, without waiting for it.
      </p>
      {losing.length > 0 && (
        <Callout
          tone="bad"
          title={`These VMs lose their root disks: ${names(losing)}`}
          text={`Their disks exist only on ${node}. To keep the data, repair that node instead. Unless its disk may be recreated, each VM stays off until you restore it or give its data up.`}
          actions={[BACKUPS]}
        />
      )}
      <CheckField
        label={`I have checked that ${node} is powered off`}
        value={isOff}
        onChange={setOff}
        help="If it still runs, a VM would run twice. Connect it to the cluster before you power it on again."
      />
    </FormPanel>
  );
}
