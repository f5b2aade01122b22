// The machines of a cell, with the faults that they report over their own lines.

import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { read } from '../api/client';
import type { Cell, CellNode } from '../api/types';
import { useQuery } from '../live/query';
import { may } from '../session/session';
import { listed } from '../text/units';
import { Badge, type Status } from '../widgets/badge';
import { Callout } from '../widgets/callout';
import { InfoPanel } from '../widgets/panel';
import { Prose } from '../widgets/prose';
import { RepairPanel } from './repair-panel';

const CONTACTS: Record<CellNode['contact'], Status> = {
  link: { label: 'up', tone: 'good' },
  line: { label: 'responds on its own line', tone: 'warn' },
  none: { label: 'no response', tone: 'bad' },
};

export function NodeFaults({ node }: { node: CellNode }): VNode {
  return (
    <>
      {node.faults.map(({ cause }) => (
        <p key={cause} class="bad toned">
          {node.name}: <Prose text={cause} />
        </p>
      ))}
      {node.affected_vms.length > 0 && <p>Affected VMs: {listed(node.affected_vms, 10)}</p>}
    </>
  );
}

export function NodesPanel({ cell }: { cell: Cell }): VNode {
  const { data: nodes = [], problem } = useQuery(
    `cells/${cell.id}/nodes`,
    (signal) => read('/v1/cells/{cell}/nodes', { path: { cell: cell.id }, signal }),
    { refreshMs: () => 5000 },
  );
  const [chosen, setChosen] = useState<CellNode>();
  if (chosen) return <RepairPanel cell={cell} node={chosen} nodes={nodes} />;
  return (
    <InfoPanel title={`Machines of ${cell.name}`}>
      {problem && <Callout tone="bad" text={problem.message} />}
      {nodes.map((node) => (
        <section key={node.line ?? node.id} class="card padded stack">
          <h3>
            {node.name} <Badge {...CONTACTS[node.contact]} />
          </h3>
          <NodeFaults node={node} />
          {node.advice && (
            <p>
              <Prose text={node.advice} />
            </p>
          )}
          {node.line && may('POST /v1/cells/{cell}/nodes/{node}/restart', { cell: cell.name }) && (
            <button type="button" class="button" onClick={() => setChosen(node)}>
              Repair {node.name}
            </button>
          )}
        </section>
      ))}
    </InfoPanel>
  );
}
