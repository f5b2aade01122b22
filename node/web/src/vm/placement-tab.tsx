// Shows node by node why a VM is where it is, or why it waits.

import type { VNode } from 'preact';
import { read } from '../api/client';
import type { Explanation, HostVerdict, Vm } from '../api/types';
import { AdviceList } from '../failures/advice';
import { useQuery } from '../live/query';
import { NodeLink } from '../nodes/node-link';
import { spacedWords } from '../text/plain-words';
import { count, moment } from '../text/units';
import { Badge, type Status } from '../widgets/badge';
import { Callout } from '../widgets/callout';
import { Bar } from '../widgets/meter';
import { Loaded, Section } from '../widgets/page';
import { Prose } from '../widgets/prose';
import { Table } from '../widgets/table';

const VERDICTS: Record<HostVerdict['verdict'], Status> = {
  holds: { label: 'runs here', tone: 'good' },
  fits: { label: 'would fit', tone: 'neutral' },
  refuses: { label: 'refused', tone: 'bad' },
};

export function PlacementTab({ vm }: { vm: Vm }): VNode {
  const query = useQuery(vm.id, (signal) => read('/v1/vms/{vm}/explain', { path: { vm: vm.id }, signal }));
  return (
    <Loaded query={query}>
      {(explanation) => (
        <>
          {!(explanation.node && explanation.decision?.chosen) && (
            <Callout tone={explanation.node ? 'info' : 'warn'} text={explanation.summary} />
          )}
          {explanation.warnings?.length ? <Callout tone="warn" text={explanation.warnings} /> : null}
          <Decision explanation={explanation} />
          {explanation.cells?.length ? (
            <Section title="Cells">
              <Table
                label="Cells"
                rows={explanation.cells}
                rowKey={(cell) => cell.cell}
                columns={[
                  { title: 'Cell', cell: (cell) => <span class="name">{cell.cell}</span> },
                  {
                    title: 'Result',
                    cell: (cell) => <Badge {...VERDICTS[cell.chosen ? 'holds' : cell.by ? 'refuses' : 'fits']} />,
                  },
                  { title: 'Reason', cell: (cell) => <Prose text={cell.message ?? ''} /> },
                ]}
              />
            </Section>
          ) : null}
          <Section title="Each node now">
            <Table
              label="Each node now"
              rows={explanation.hosts}
              rowKey={(host) => host.node_id}
              columns={[
                { title: 'Node', cell: (host) => <NodeLink name={host.node} cell={vm.cell} /> },
                { title: 'Result', cell: (host) => <Badge {...VERDICTS[host.verdict]} /> },
                { title: 'Reason', cell: (host) => <Reason host={host} /> },
              ]}
            />
          </Section>
          <AdviceList advice={explanation.advice} />
        </>
      )}
    </Loaded>
  );
}

function Decision({ explanation: { decision } }: { explanation: Explanation }): VNode | null {
  if (!decision?.chosen) return null;
  const scores = decision.scores.map((one) => one.score);
  const [least, most] = [Math.min(0, ...scores), Math.max(...scores)];
  const isTie = scores.length > 1 && scores[0] === scores[1];
  return (
    <Section title={`Why ${decision.chosen} was chosen`}>
      <div class="card padded stack">
        <p class="muted">
          On {moment(decision.at)}, {count(decision.candidates, 'node')} passed every filter. The highest score wins.
          {isTie && " The best scores were equal, so the VM's id broke the tie."}
          {decision.evicted?.length ? ` These VMs were evicted to free capacity: ${decision.evicted.join(', ')}.` : ''}
          {decision.withheld?.length
            ? ` These nodes were skipped because they might have been down: ${decision.withheld.join(', ')}.`
            : ''}
        </p>
        {decision.scores.map(({ node, score }) => (
          <div key={node} class="score">
            <span class="name">{node}</span>
            <Bar
              share={most > least ? (score - least) / (most - least) : 1}
              tone={node === decision.chosen ? 'good' : 'neutral'}
            />
            <span class="mono">{score.toFixed(2)}</span>
          </div>
        ))}
      </div>
    </Section>
  );
}

function Reason({ host }: { host: HostVerdict }): VNode {
  if (host.by) {
    return (
      <>
        {[{ by: host.by, message: host.message }, ...(host.also ?? [])].map(({ by, message }) => (
          <p key={by}>
            <Prose text={message ?? ''} /> <span class="tag">{spacedWords(by)}</span>
          </p>
        ))}
      </>
    );
  }
  if (typeof host.score !== 'number') return <span class="muted">The node has reserved the VM's resources.</span>;
  return (
    <>
      Passes every filter, with a score of {host.score.toFixed(2)}
      {host.weights
        .filter(({ score }) => score !== 0)
        .map(({ weigher, score }) => (
          <span key={weigher} class="tag">
            {spacedWords(weigher)} {score > 0 && '+'}
            {score.toFixed(2)}
          </span>
        ))}
    </>
  );
}
