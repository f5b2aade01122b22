import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { read } from '../api/client';
import type { ClusterNode } from '../api/types';
import { useQuery } from '../live/query';
import { holm, quote } from '../text/command';
import { moment } from '../text/units';
import { Callout } from '../widgets/callout';
import { Copyable } from '../widgets/copyable';
import { CheckField } from '../widgets/fields';
import { Loaded } from '../widgets/page';
import { FormPanel, InfoPanel } from '../widgets/panel';
import { createJoinToken, type JoinSecret } from './join-token';

export function AddNodePanel({ nodes }: { nodes: ClusterNode[] }): VNode {
  const access = useQuery('access', (signal) => read('/v1/access', { signal }));
  const [knownIds] = useState(nodes.map((node) => node.id));
  const [isWitness, setWitness] = useState(false);
  const [token, setToken] = useState<JoinSecret>();

  async function createToken(): Promise<'stay'> {
    setToken(await createJoinToken());
    return 'stay';
  }

  if (access.data?.fingerprint && !token) {
    return (
      <FormPanel
        title="Add a node"
        command={holm('node token create', [], { ttl: '1h', uses: 1 })}
        submitLabel="Create join token"
        onSubmit={createToken}
      >
        <p>
          A new machine needs a join token. The token is valid for one node and for one hour. The next step shows the
          command to run on that machine.
        </p>
      </FormPanel>
    );
  }
  const seed = nodes.find((node) => node.up)?.peer_addr ?? 'HOST:PORT';
  const join = `holmd join ${token ? quote(token.secret) : `--seed ${quote(seed)}`}${isWitness ? ' --witness' : ''}`;
  const joined = nodes.filter((node) => !knownIds.includes(node.id));
  return (
    <InfoPanel title="Add a node">
      <Loaded query={access}>
        {() => (
          <>
            <p>Install Holm on the new machine, and run this command there as root.</p>
            <Copyable label="Command for the new machine" text={`${join} --start`} />
            <p class="muted">
              {token
                ? `The token expires on ${moment(token.expiresAt)}, and is not shown again.`
                : 'This cluster is open, so the node needs no token.'}
            </p>
            <CheckField
              label="Join as a witness"
              value={isWitness}
              onChange={setWitness}
              help="A witness votes, but runs no VMs. Use one as the third node of a cluster with two hosts."
            />
            <div aria-live="polite" class="stack">
              {joined.length === 0 && (
                <p class="row muted">
                  <span class="spinner" />
                  Waiting for the node to join…
                </p>
              )}
              {joined.map(({ id, name, up }) => (
                <Callout
                  key={id}
                  tone={up ? 'good' : 'info'}
                  text={up ? `${name} has joined and is up.` : `${name} has joined. Waiting for its daemon to start…`}
                />
              ))}
            </div>
          </>
        )}
      </Loaded>
    </InfoPanel>
  );
}
