// Confirmations that change the state, the name or the cell of a VM.

import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { write } from '../api/client';
import type { Vm } from '../api/types';
import { useCells } from '../cells/cell-state';
import { notify } from '../shell/notices';
import { href, navigate, segments } from '../shell/router';
import { fullName, vmCommand } from '../vms/vm-state';
import { ConfirmPanel } from '../widgets/confirm-panel';
import { choicesOf, NameField, SelectField, TextField } from '../widgets/fields';
import { FormPanel } from '../widgets/panel';

export function PausePanel({ vm }: { vm: Vm }): VNode {
  return (
    <ConfirmPanel
      action={`Pause ${fullName(vm)}`}
      command={vmCommand('vm pause', vm)}
      notice={`Pausing ${fullName(vm)}.`}
      request={() => write('post', '/v1/vms/{vm}/pause', { path: { vm: vm.id } })}
    >
      <p>The guest keeps its memory, but does not run or respond until you resume it.</p>
    </ConfirmPanel>
  );
}

export function ResetStatePanel({ vm }: { vm: Vm }): VNode {
  return (
    <ConfirmPanel
      action="Reset state"
      command={vmCommand('vm reset-state', vm)}
      notice={`Reset the state of ${fullName(vm)}.`}
      request={() => write('post', '/v1/vms/{vm}/reset-state', { path: { vm: vm.id } })}
    >
      <p>
        Use this only if {fullName(vm)} is stuck in a step. The next report of its node sets its status again. Its disks
        do not change.
      </p>
    </ConfirmPanel>
  );
}

export function RenamePanel({ vm }: { vm: Vm }): VNode {
  const [name, setName] = useState(vm.name);
  // The address of this page may contain the former name.
  useEffect(() => navigate(href(['vms', vm.id, ...segments().slice(2)], { do: 'rename' }), { replace: true }), []);
  async function submit(): Promise<undefined> {
    const { warnings } = await write('post', '/v1/vms/{vm}/rename', { path: { vm: vm.id }, body: { name } });
    notify(`Renamed ${fullName(vm)} to ${name}.`, warnings);
  }
  return (
    <FormPanel
      title={`Rename ${fullName(vm)}`}
      isConfirmation
      command={vmCommand('vm rename', vm, {}, [name || 'NAME'])}
      submitLabel="Rename"
      isBlocked={name === vm.name}
      onSubmit={submit}
    >
      <NameField value={name} onChange={setName} />
      <p class="muted">The guest gets the new host name at its next start.</p>
    </FormPanel>
  );
}

export function MovePanel({ vm }: { vm: Vm }): VNode {
  const others = useCells()
    .data?.map(({ name }) => name)
    .filter((name) => name !== vm.cell);
  const [chosen, setChosen] = useState<string>();
  const cell = chosen ?? others?.[0] ?? '';
  const field = { label: 'Cell', value: cell, onChange: setChosen };
  return (
    <ConfirmPanel
      action={`Move ${fullName(vm)}`}
      command={vmCommand('vm move', vm, { cell: cell || 'CELL' })}
      isBlocked={!cell}
      notice={`Moving ${fullName(vm)} to ${cell}.`}
      request={() => write('post', '/v1/vms/{vm}/move', { path: { vm: vm.id }, body: { cell } })}
    >
      <p>The VM is off while its disk travels to the other cell. Its addresses may change.</p>
      {others ? (
        <SelectField
          {...field}
          choices={choicesOf(others)}
          help={others.length > 0 ? undefined : 'There is no other cell.'}
        />
      ) : (
        <TextField {...field} />
      )}
    </ConfirmPanel>
  );
}
