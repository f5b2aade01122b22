import type { VNode } from 'preact';
import { write } from '../api/client';
import type { Vm } from '../api/types';
import { notify } from '../shell/notices';
import { panelHref, param } from '../shell/router';
import { fullName, vmCommand } from '../vms/vm-state';
import { ConfirmPanel } from '../widgets/confirm-panel';
import { useDraft } from '../widgets/draft';
import { TextField } from '../widgets/fields';
import { ButtonLink, Facts, Section } from '../widgets/page';
import { FormPanel } from '../widgets/panel';
import { identityOf, SMBIOS_FIELDS, type Smbios, smbiosChanges } from './smbios';

const EFFECT =
  'Licences in the guest can depend on these values. A change applies from the next start or reboot in Holm.';

async function save(vm: Vm, smbios: Smbios): Promise<undefined> {
  const { warnings } = await write('patch', '/v1/vms/{vm}', { path: { vm: vm.id }, body: { smbios } });
  notify(`Saved ${fullName(vm)}.`, warnings);
}

function SmbiosPanel({ vm }: { vm: Vm }): VNode {
  const old = vm.smbios ?? {};
  const { values, edit } = useDraft(old);
  const wanted = identityOf(values);
  const changes = smbiosChanges(old, wanted);
  return (
    <FormPanel
      title={`SMBIOS identity of ${fullName(vm)}`}
      command={changes.length > 0 ? vmCommand('vm set', vm, { smbios: changes }) : undefined}
      submitLabel="Save"
      isBlocked={changes.length === 0}
      onSubmit={() => save(vm, wanted)}
    >
      <p>{EFFECT} An empty field keeps its default.</p>
      {SMBIOS_FIELDS.map(([key, label]) => (
        <TextField key={key} label={label} value={values[key] ?? ''} onChange={(value) => edit({ [key]: value })} />
      ))}
    </FormPanel>
  );
}

export function SmbiosSection({ vm, canChange }: { vm: Vm; canChange: boolean }): VNode {
  const facts = Object.fromEntries(SMBIOS_FIELDS.map(([key, label]) => [label, vm.smbios?.[key]]));
  return (
    <Section
      title="SMBIOS identity"
      actions={
        canChange && (
          <>
            {vm.smbios && <ButtonLink href={panelHref('clear-smbios')} label="Clear identity" />}
            <ButtonLink href={panelHref('smbios')} label="Set identity" />
          </>
        )
      }
    >
      {vm.smbios ? <Facts facts={facts} /> : <p class="card padded muted">This VM has the default identity.</p>}
      <p class="muted">{EFFECT}</p>
      {canChange && param('do') === 'smbios' && <SmbiosPanel vm={vm} />}
      {canChange && param('do') === 'clear-smbios' && (
        <ConfirmPanel
          action="Clear identity"
          isDestructive
          command={vmCommand('vm set', vm, { smbios: 'none' })}
          request={() => save(vm, {})}
        >
          <p>
            From its next start, {fullName(vm)} has the default identity. A licence that depends on the present values
            can stop working.
          </p>
        </ConfirmPanel>
      )}
    </Section>
  );
}
