import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { read } from '../api/client';
import type { ClusterNode, Spare } from '../api/types';
import { useQuery } from '../live/query';
import { param, setParams } from '../shell/router';
import { mebibytes } from '../text/units';
import { Badge, type Tone } from '../widgets/badge';
import { Callout } from '../widgets/callout';
import { Copyable } from '../widgets/copyable';
import { CheckField, choicesOf, SelectField, TextField } from '../widgets/fields';
import { Empty, Loaded } from '../widgets/page';
import { InfoPanel } from '../widgets/panel';
import { adoptCommand } from './replacement';

const TONES: Record<Spare['state'], Tone> = { waiting: 'neutral', joining: 'info', failed: 'bad' };

/** Any machine on the LAN can send these texts. They do not go through `Prose`, which would show parts as commands. */
export function SpareList({ spares, advice }: { spares: Spare[]; advice: string }): VNode {
  if (spares.length === 0) {
    return <Empty icon="node" title="No spare has responded" text={advice} />;
  }
  return (
    <ul class="card list ruled" aria-label="Spares">
      {spares.map(({ id, host_name, address, release, memory_mib, state, message }) => (
        <li key={`${id} ${address}`}>
          <div class="grow lines">
            <p>
              <span class="strong">{host_name}</span> <span class="mono">{id}</span>
            </p>
            <p class="muted">
              {address} · release {release} · {mebibytes(memory_mib)} of memory
            </p>
            {message && <p>{message}</p>}
          </div>
          <Badge label={state} tone={TONES[state]} />
        </li>
      ))}
    </ul>
  );
}

export function SparesPanel({ nodes }: { nodes: ClusterNode[] }): VNode {
  const [searches, setSearches] = useState(0);
  const [serial, setSerial] = useState('');
  const [replacesKeys, setReplacesKeys] = useState(false);
  // Each search sends broadcasts and takes a second, so events do not repeat it.
  const query = useQuery(String(searches), (signal) => read('/v1/spares', { signal }), {
    isPreview: true,
    refreshMs: ({ items }) => (items.some(({ state }) => state === 'joining') ? 10_000 : undefined),
  });
  const down = nodes.filter(({ up }) => !up).map(({ name }) => name);
  const node = down.includes(param('on')) ? param('on') : '';
  return (
    <InfoPanel title="Spare machines">
      <p>A spare takes the name, labels, settings and copies of a node that has failed permanently.</p>
      <Loaded query={query}>
        {({ items }) => (
          <SpareList
            spares={items}
            advice="A spare must be switched on, and on the same network as the nodes. For another network, run `holm node spares --address IP`."
          />
        )}
      </Loaded>
      <div class="row">
        <button type="button" class="button" onClick={() => setSearches(searches + 1)}>
          Search again
        </button>
      </div>
      {down.length > 0 && (
        <SelectField
          label="Node to replace"
          value={node}
          onChange={(on) => setParams({ on })}
          choices={[['', 'Choose a node'], ...choicesOf(down)]}
        />
      )}
      <TextField
        label="Serial number of a disk to erase"
        value={serial}
        onChange={setSerial}
        help="Optional. The spare erases all data on this disk, and stores VM disks on it. If it has no empty disk, the command lists the serial numbers."
      />
      <CheckField
        label="Replace the release keys of the spare"
        value={replacesKeys}
        onChange={setReplacesKeys}
        help="Use this if the spare has a key that you have retired."
      />
      <Copyable label="Command to adopt a spare" text={adoptCommand(node, serial, replacesKeys)} />
      <p class="muted">
        Take CODE from the label or the screen of the spare, and never from this list. Any machine on the network can
        appear here.
      </p>
      <Callout
        tone="warn"
        text={`Run the command only if ${node || 'the old node'} is powered off, and stays off permanently. Disks that exist only on that node are lost.`}
      />
    </InfoPanel>
  );
}
