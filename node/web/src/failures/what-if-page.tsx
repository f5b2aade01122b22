import type { VNode } from 'preact';
import { read } from '../api/client';
import type { ClusterNode, WhatIf } from '../api/types';
import { useQuery } from '../live/query';
import { vmStore } from '../live/vm-store';
import { useNodes } from '../nodes/node-state';
import { may } from '../session/session';
import { href, params, setParams } from '../shell/router';
import { holm } from '../text/command';
import { Callout } from '../widgets/callout';
import { Copyable } from '../widgets/copyable';
import { Empty, Loaded, Page } from '../widgets/page';
import { AdviceList } from './advice';
import { FateDiagram, FateTotals } from './fate-diagram';
import { predictedFates } from './fates';

type Scenario = Record<'lose' | 'drain', string[]>;

const EVENTS = [
  ['keep', 'Runs'],
  ['lose', 'Fails'],
  ['drain', 'Is drained'],
] as const;

export function WhatIfPage(): VNode {
  const nodes = useNodes();
  const scenario: Scenario = { lose: params('lose'), drain: params('drain') };
  const isChosen = scenario.lose.length + scenario.drain.length > 0;
  const query = useQuery(isChosen ? JSON.stringify(scenario) : null, (signal) =>
    read('/v1/what-if', { query: scenario, signal }),
  );
  // The cost for a VM depends on its disks, so the prediction waits for the list of VMs.
  const store = vmStore.value;
  return (
    <Page title="What if" summary="See what a failure or a drain would cost. This page changes nothing.">
      <Loaded query={nodes}>
        {(all) => (
          <div class="row">
            {all.map((node) => (
              <NodeChoice key={node.id} node={node} scenario={scenario} />
            ))}
          </div>
        )}
      </Loaded>
      {isChosen ? (
        <Loaded query={store.isComplete ? query : { problem: query.problem ?? store.problem }}>
          {(prediction) => <Prediction prediction={prediction} />}
        </Loaded>
      ) : (
        <Empty
          icon="branch"
          title="Choose a node that fails or is drained"
          text="Holm then shows which VMs would move, stop or lose data. You can combine several nodes."
        />
      )}
    </Page>
  );
}

function NodeChoice({ node: { name, up }, scenario }: { node: ClusterNode; scenario: Scenario }): VNode {
  const current = scenario.lose.includes(name) ? 'lose' : scenario.drain.includes(name) ? 'drain' : 'keep';
  const choose = (event: string): void => {
    const names = (kind: keyof Scenario): string[] => [
      ...scenario[kind].filter((other) => other !== name),
      ...(kind === event ? [name] : []),
    ];
    setParams({ lose: names('lose'), drain: names('drain') });
  };
  return (
    <div class={`card segmented ${up || current === 'drain' ? current : 'down'}`} role="radiogroup" aria-label={name}>
      <span class="name">{name}</span>
      {EVENTS.map(([event, label]) => (
        <label key={event}>
          <input type="radio" name={`node-${name}`} checked={event === current} onChange={() => choose(event)} />
          {event === 'keep' && !up ? 'Is down' : event === 'lose' && !up ? 'Stays down' : label}
        </label>
      ))}
    </div>
  );
}

function Prediction({ prediction }: { prediction: WhatIf }): VNode {
  const { lose, drain, hindrances = [] } = prediction;
  const fates = predictedFates(prediction, vmStore.value.data ?? []);
  const sources = [
    ...lose.map((name) => ({ name, event: 'fails' })),
    ...drain.map((name) => ({ name, event: 'is drained' })),
  ];
  return (
    <>
      {hindrances.length > 0 && (
        <Callout
          tone="bad"
          title="Holm could not move VMs automatically"
          text={[...hindrances, 'The moves below would happen only after you resolve this.']}
        />
      )}
      <FateTotals fates={fates} />
      <FateDiagram sources={sources} fates={fates} />
      {drain.length > 0 && (
        <Callout tone="info" text="This drain moves only the failover VMs. A drain can also migrate the pinned VMs.">
          {may('POST /v1/nodes/{node}/drain') && (
            <p class="row">
              {drain.map((node) => (
                <a key={node} href={href(['nodes', node], { do: 'drain' })}>
                  Plan the drain of {node}
                </a>
              ))}
            </p>
          )}
        </Callout>
      )}
      {prediction.vms.some((move) => move.by_itself && !move.to) && <AdviceList advice={prediction.advice} />}
      <Copyable label="Equivalent command" text={holm('cluster what-if', [], { lose, drain })} />
    </>
  );
}
