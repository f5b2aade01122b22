import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { list, postOnce } from '../api/client';
import { Problem } from '../api/problem';
import type { AlertTarget } from '../api/types';
import { useQuery } from '../live/query';
import { notify } from '../shell/notices';
import { holm } from '../text/command';
import { choicesOf, SelectField } from '../widgets/fields';
import { FormPanel } from '../widgets/panel';

/** Longer than the 60 seconds for which a node waits if it forwards the test to another node. */
const RESPONSE_LIMIT_MS = 80_000;

export function TestPanel({ target }: { target: AlertTarget }): VNode {
  const nodes = useQuery('nodes', (signal) => list('/v1/nodes', { signal }));
  const [node, setNode] = useState('');

  async function submit(): Promise<undefined> {
    const test = await postOnce('/v1/alert-targets/{target}/test', {
      path: { target: target.id },
      query: { node: node || undefined },
      limitMs: RESPONSE_LIMIT_MS,
    });
    if (test.problem) {
      throw new Problem(
        'in_page',
        `The test from ${test.node} failed: ${test.problem}`,
        'To change the settings of the target, choose Replace.',
      );
    }
    notify(`${target.server} accepted the test message from ${test.node}.`);
  }

  return (
    <FormPanel
      title={`Test target ${target.name}`}
      isConfirmation
      command={holm('alert target test', [target.name], { node })}
      submitLabel="Send test"
      onSubmit={submit}
    >
      <p>Holm sends one test message to {target.server}. This can take up to 30 seconds.</p>
      <SelectField
        label="Send from"
        value={node}
        onChange={setNode}
        choices={[['', 'The leader'], ...choicesOf(nodes.data?.map((one) => one.name) ?? [])]}
        help="Any node can become the leader, so test each one."
      />
    </FormPanel>
  );
}
