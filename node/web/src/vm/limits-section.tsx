import type { VNode } from 'preact';
import { write } from '../api/client';
import type { Vm } from '../api/types';
import { notify } from '../shell/notices';
import { panelHref, param } from '../shell/router';
import { bytes, number } from '../text/units';
import { fullName, vmCommand } from '../vms/vm-state';
import { useDraft } from '../widgets/draft';
import { CheckField, TextField } from '../widgets/fields';
import { ButtonLink, Facts, Section } from '../widgets/page';
import { FormPanel } from '../widgets/panel';
import { bandwidthError, iopsError, limitOptions, parseLimits, typedLimits } from './limits';

const EFFECT = 'The disk limits cover all disks of the VM together. A change applies from its next start.';

function LimitsPanel({ vm }: { vm: Vm }): VNode {
  const old = vm.limits ?? {};
  const { values, bind } = useDraft(typedLimits(old));
  const limits = parseLimits(values);
  const options = limitOptions(old, limits ?? old);
  const hasChanges = Object.keys(options).length > 0;

  async function submit(): Promise<undefined> {
    const { warnings } = await write('patch', '/v1/vms/{vm}', { path: { vm: vm.id }, body: { limits } });
    notify(`Saved ${fullName(vm)}.`, warnings);
  }

  return (
    <FormPanel
      title={`Limits of ${fullName(vm)}`}
      command={hasChanges ? vmCommand('vm set', vm, options) : undefined}
      submitLabel="Save"
      isBlocked={!hasChanges}
      onSubmit={submit}
    >
      <p>{EFFECT}</p>
      <TextField
        label="Disk bandwidth"
        {...bind('bandwidth')}
        isFirst
        placeholder="No limit"
        help="Bytes read and written per second, for example `50M`."
        error={bandwidthError(values.bandwidth)}
      />
      <TextField
        label="Disk operations per second"
        {...bind('iops')}
        placeholder="No limit"
        error={iopsError(values.iops)}
      />
      <CheckField
        label="Allow nested virtualisation"
        {...bind('allowsNested')}
        help="The guest can run VMs of its own, if its host allows that."
      />
    </FormPanel>
  );
}

export function LimitsSection({ vm, canChange }: { vm: Vm; canChange: boolean }): VNode {
  const { disk_bytes_per_s, disk_iops, no_nested } = vm.limits ?? {};
  return (
    <Section title="Limits" actions={canChange && <ButtonLink href={panelHref('limits')} label="Set limits" />}>
      <Facts
        facts={{
          'Disk bandwidth': disk_bytes_per_s ? `${bytes(disk_bytes_per_s)}/s` : 'No limit',
          'Disk operations': disk_iops ? `${number(disk_iops)} per second` : 'No limit',
          'Nested virtualisation': no_nested ? 'Off' : 'On, if the host allows it',
        }}
      />
      <p class="muted">{EFFECT}</p>
      {canChange && param('do') === 'limits' && <LimitsPanel vm={vm} />}
    </Section>
  );
}
