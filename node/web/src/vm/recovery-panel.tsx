import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { write } from '../api/client';
import type { Vm } from '../api/types';
import { notify } from '../shell/notices';
import { href } from '../shell/router';
import { fullName, vmCommand } from '../vms/vm-state';
import { Callout } from '../widgets/callout';
import { useDraft } from '../widgets/draft';
import { CheckField, type Choice, SelectField, TextField } from '../widgets/fields';
import { FormPanel } from '../widgets/panel';

export const RESTART_POLICIES: Choice<NonNullable<Vm['restart_policy']>>[] = [
  ['never', 'Stays off'],
  ['on-failure', 'Starts again after a crash'],
  ['always', 'Always starts again'],
];

/** Sends only the settings that the user changed. */
export function RecoveryPanel({ vm }: { vm: Vm }): VNode {
  const [before] = useState({
    availability: vm.availability,
    restart: vm.restart_policy ?? 'never',
    order: String(vm.start_order ?? 0),
    delayS: String(vm.start_delay_s ?? 0),
    isTied: Boolean(vm.requested_node),
  });
  const { values, bind } = useDraft(before);
  const changed = <K extends keyof typeof before>(key: K): (typeof before)[K] | undefined =>
    values[key] === before[key] ? undefined : values[key];
  const whole = (text: string | undefined): number | undefined => (text === undefined ? undefined : Number(text));
  const availability = changed('availability');
  const hasDisk = vm.flavor.disk_gib > 0;
  const body = {
    availability,
    // A pinned VM must not keep the permission to lose its disk.
    disk_loss:
      availability && hasDisk ? (availability === 'failover' ? ('recreate' as const) : ('refuse' as const)) : undefined,
    restart_policy: changed('restart'),
    start_order: whole(changed('order')),
    start_delay_s: whole(changed('delayS')),
    any_node: changed('isTied') === false || undefined,
  };
  const command = vmCommand('vm set', vm, {
    availability,
    'disk-loss': body.disk_loss,
    restart: body.restart_policy,
    'start-order': body.start_order,
    'start-delay': body.start_delay_s === undefined ? undefined : `${body.start_delay_s}s`,
    'any-node': body.any_node,
  });

  async function submit(): Promise<undefined> {
    notify(`Saved ${fullName(vm)}.`, (await write('patch', '/v1/vms/{vm}', { path: { vm: vm.id }, body })).warnings);
  }

  return (
    <FormPanel
      title={`Failures and restarts of ${fullName(vm)}`}
      command={command}
      submitLabel="Save"
      isDestructive={body.disk_loss === 'recreate'}
      isBlocked={command === vmCommand('vm set', vm)}
      onSubmit={submit}
    >
      {!vm.replication && (
        <SelectField
          label="If its node fails"
          {...bind('availability')}
          choices={[
            ['pinned', 'Wait for the node to return'],
            ['failover', hasDisk ? 'Restart on another node with a new disk' : 'Restart on another node'],
          ]}
        />
      )}
      {!vm.replication && hasDisk && values.availability === 'failover' && (
        <Callout
          tone="warn"
          text="A failover discards the root disk with all its data, and creates it again from the image."
        />
      )}
      {hasDisk && (
        <p class="muted">
          {vm.replication
            ? 'The VM restarts on another node with its data. To change that, '
            : 'To restart on another node with its data, '}
          <a class="inline" href={href(['vms', vm.id, 'disks'])}>
            {vm.replication ? 'remove its second copy' : 'add a second copy'}
          </a>
          .
        </p>
      )}
      {before.isTied && (
        <CheckField
          label={`Run only on ${vm.requested_node ?? 'its node'}`}
          {...bind('isTied')}
          help="Clear this so that the VM can migrate or fail over. You cannot tie it again."
        />
      )}
      <SelectField label="If the guest stops by itself" {...bind('restart')} choices={RESTART_POLICIES} />
      <div class="field-row">
        <TextField
          label="Start order"
          type="number"
          required
          {...bind('order')}
          help="After a host boots, lower numbers start first."
        />
        <TextField label="Start delay (seconds)" type="number" min={0} required {...bind('delayS')} />
      </div>
    </FormPanel>
  );
}
