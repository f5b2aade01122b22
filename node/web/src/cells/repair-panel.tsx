// One repair over the line of a machine. It is sent once, because a repetition could hide an unknown outcome.

import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { postOnce, read } from '../api/client';
import type { Cell, CellNode } from '../api/types';
import { saveBundle } from '../cluster/support-bundle';
import { holm } from '../text/command';
import { CheckField, SelectField } from '../widgets/fields';
import { FormPanel } from '../widgets/panel';

const LIMIT_MS = 8 * 60_000;

const LABELS = {
  logs: 'Read the logs',
  bundle: 'Save a support bundle',
  restart: 'Restart the daemon',
  reboot: 'Reboot the host',
  'confirm-hardware': 'Confirm changed hardware',
  recover: 'Recover from quorum loss',
  follow: 'Rejoin the recovered cell',
};
type Action = keyof typeof LABELS;

const CONFIRMATIONS: Partial<Record<Action, string>> = {
  reboot: 'Its VMs may stop for the reboot',
  'confirm-hardware': 'No other machine uses a copy of its disk',
};

const ADVISED: Partial<Record<CellNode['faults'][number]['kind'], Action>> = {
  'other-hardware': 'confirm-hardware',
  'daemon-hung': 'restart',
  'no-quorum': 'recover',
  superseded: 'follow',
};

/** Returns the text to show. */
async function send(action: Action, path: { cell: string; node: string }, off: string[]): Promise<string> {
  const options = { path, limitMs: LIMIT_MS };
  switch (action) {
    case 'logs': {
      const { files } = await read('/v1/cells/{cell}/nodes/{node}/logs', options);
      return Object.entries(files)
        .map(([name, text]) => `== ${name}\n${text}`)
        .join('\n');
    }
    case 'bundle':
      saveBundle(await read('/v1/cells/{cell}/nodes/{node}/support-bundle', options));
      return '';
    case 'restart':
      return (await postOnce('/v1/cells/{cell}/nodes/{node}/restart', options)).text;
    case 'reboot':
      return (await postOnce('/v1/cells/{cell}/nodes/{node}/reboot', { ...options, body: { allow_restart: true } }))
        .text;
    case 'confirm-hardware':
      return (await postOnce('/v1/cells/{cell}/nodes/{node}/confirm-hardware', options)).text;
    case 'recover':
    case 'follow': {
      const body = { confirm_node_off: off, follow: action === 'follow' };
      if (!body.follow && off.length === 0) return (await read('/v1/cells/{cell}/nodes/{node}/recovery', options)).text;
      return (await postOnce('/v1/cells/{cell}/nodes/{node}/recovery', { ...options, body })).text;
    }
  }
}

function commandOf(action: Action, cell: string, node: string, off: string[]): string {
  if (action === 'bundle') return holm('support-bundle', [], { cell, node });
  const follow = action === 'follow';
  return holm(`cell node ${follow ? 'recover' : action}`, [cell, node], {
    follow,
    'allow-restart': action === 'reboot',
    'confirm-node-off': off,
  });
}

export function RepairPanel({ cell, node, nodes }: { cell: Cell; node: CellNode; nodes: CellNode[] }): VNode {
  const [action, setAction] = useState<Action>(ADVISED[node.faults[0]?.kind ?? 'unknown'] ?? 'logs');
  const [isConfirmed, setConfirmed] = useState(false);
  const [off, setOff] = useState<string[]>([]);
  const [result, setResult] = useState('');
  const confirmation = CONFIRMATIONS[action];
  const show = (text: string): void => {
    setConfirmed(false);
    setOff([]);
    setResult(text);
  };
  async function submit(): Promise<'stay'> {
    show(await send(action, { cell: cell.id, node: node.line ?? node.name }, off));
    return 'stay';
  }
  // The choice of the lost machines appears after the cost was shown.
  const silent = action === 'recover' && result ? nodes.filter(({ contact }) => contact === 'none') : [];
  return (
    <FormPanel
      title={`Repair ${node.name} in ${cell.name}`}
      command={commandOf(action, cell.name, node.name, off)}
      submitLabel={action === 'recover' && off.length === 0 ? 'Show the cost' : LABELS[action]}
      isDestructive={Boolean(confirmation) || off.length > 0}
      isBlocked={Boolean(confirmation) && !isConfirmed}
      onSubmit={submit}
    >
      <SelectField<Action>
        label="Action"
        value={action}
        choices={Object.entries(LABELS) as [Action, string][]}
        onChange={(chosen) => {
          setAction(chosen);
          show('');
        }}
        help="A repair can take two minutes."
      />
      {confirmation && <CheckField label={confirmation} value={isConfirmed} onChange={setConfirmed} />}
      {result && <pre class="sheet-text">{result}</pre>}
      {silent.map(({ name }) => (
        <CheckField
          key={name}
          label={`${name} is switched off, and stays off`}
          value={off.includes(name)}
          onChange={(isOff) => setOff(isOff ? [...off, name] : off.filter((other) => other !== name))}
        />
      ))}
    </FormPanel>
  );
}
