import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { write } from '../api/client';
import type { Cell } from '../api/types';
import { createJoinToken, type JoinSecret } from '../nodes/join-token';
import { notify } from '../shell/notices';
import { holm } from '../text/command';
import { changesOf, changeWords, type Pair } from '../text/pairs';
import { moment } from '../text/units';
import { Callout } from '../widgets/callout';
import { ConfirmPanel } from '../widgets/confirm-panel';
import { Copyable } from '../widgets/copyable';
import { CheckField } from '../widgets/fields';
import { PairsField } from '../widgets/pairs-field';
import { FormPanel, InfoPanel } from '../widgets/panel';

/** By the verb of their command. */
const CHANGES = {
  enable: { label: 'Uncordon', body: { enabled: true }, text: 'The cell gets new VMs again, and a drain ends.' },
  disable: {
    label: 'Cordon',
    body: { enabled: false },
    text: 'The cell gets no new VMs from this cluster. Its VMs keep running.',
  },
  drain: {
    label: 'Drain',
    body: { enabled: false, drain: true },
    text: 'Holm moves the VMs to other cells, one at a time. Each VM is off while its disk travels.',
  },
};

export function CellPanel({ form, cell }: { form: string; cell: Cell }): VNode | null {
  if (form === 'label') return <LabelsPanel cell={cell} />;
  if (form === 'remove') return <RemoveCellPanel cell={cell} />;
  const change = Object.entries(CHANGES).find(([verb]) => verb === form)?.[1];
  if (!change) return null;
  return (
    <ConfirmPanel
      action={`${change.label} ${cell.name}`}
      command={holm(`cell ${form}`, [cell.name])}
      isDestructive={form === 'drain'}
      notice={`Changed cell ${cell.name}.`}
      request={() => write('patch', '/v1/cells/{cell}', { path: { cell: cell.id }, body: change.body })}
    >
      <p>{change.text}</p>
    </ConfirmPanel>
  );
}

function LabelsPanel({ cell: { id, name, labels = {} } }: { cell: Cell }): VNode {
  const [before] = useState(Object.entries(labels));
  const [pairs, setPairs] = useState<Pair[]>(before);
  const changes = changesOf(before, pairs);
  async function submit(): Promise<undefined> {
    await write('patch', '/v1/cells/{cell}/labels', { path: { cell: id }, body: { labels: changes } });
    notify(`Saved the labels of ${name}.`);
  }
  return (
    <FormPanel
      title={`Labels of ${name}`}
      command={holm('cell label', [name, ...changeWords(changes)])}
      submitLabel="Save"
      isBlocked={Object.keys(changes).length === 0}
      onSubmit={submit}
    >
      <PairsField
        label="Labels"
        value={pairs}
        onChange={setPairs}
        help="Labels select the cells of rollouts, and of tokens and groups that are limited to cells."
      />
    </FormPanel>
  );
}

function RemoveCellPanel({ cell: { id, name } }: { cell: Cell }): VNode {
  const [isGone, setGone] = useState(false);
  return (
    <ConfirmPanel
      action={`Remove ${name}`}
      isDestructive
      command={holm('cell remove', [name], { 'confirm-cell-gone': isGone })}
      notice={`Removed cell ${name}.`}
      request={() =>
        write('delete', '/v1/cells/{cell}', { path: { cell: id }, query: { confirm_cell_gone: isGone || undefined } })
      }
    >
      <Callout
        tone="warn"
        text="This cluster no longer lists or manages the cell's VMs, which keep running. This cluster's access tokens stop working there. If the cell still exists, choose Leave on its own Cells page instead."
      />
      <CheckField
        label={`${name} is permanently gone`}
        value={isGone}
        onChange={setGone}
        help="Holm needs this if the cell still has VMs."
      />
    </ConfirmPanel>
  );
}

export function AddCellPanel(): VNode {
  const [token, setToken] = useState<JoinSecret>();
  async function submit(): Promise<'stay'> {
    setToken(await createJoinToken({ for_cells: true }));
    return 'stay';
  }
  if (token) {
    return (
      <InfoPanel title="Add a cell">
        <p>Open the web page of the other cluster, go to Cells, choose Join a top, and paste this token.</p>
        <Copyable label="Token" text={token.secret} />
        <p class="muted">The token expires on {moment(token.expiresAt)}, and is not shown again.</p>
      </InfoPanel>
    );
  }
  return (
    <FormPanel
      title="Add a cell"
      command={holm('cell token create', [], { ttl: '1h', uses: 1 })}
      submitLabel="Create token"
      onSubmit={submit}
    >
      <p>
        The other cluster joins this one with a token, which is valid once and for one hour. It keeps working by itself
        while its link is down.
      </p>
    </FormPanel>
  );
}
