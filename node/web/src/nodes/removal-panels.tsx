import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { write } from '../api/client';
import type { ClusterNode, NodeSetup, Vm } from '../api/types';
import { notify } from '../shell/notices';
import { href, navigate, panelHref } from '../shell/router';
import { holm } from '../text/command';
import { count, listed, moment } from '../text/units';
import { Callout } from '../widgets/callout';
import { Copyable } from '../widgets/copyable';
import { CheckField } from '../widgets/fields';
import { FormPanel, InfoPanel } from '../widgets/panel';
import { createJoinToken, type JoinSecret } from './join-token';
import { joinCommand, readSetup } from './replacement';

interface RemovalProps {
  node: ClusterNode;
  vms: Vm[];
}

/** The cost of giving up a node that is down. */
function Loss({ node, vms, ...field }: RemovalProps & { value: boolean; onChange: (isOff: boolean) => void }): VNode {
  return (
    <>
      {node.vms > 0 && (
        <Callout
          tone="bad"
          title={`${node.name} still has ${count(node.vms, 'VM')}`}
          text={[
            listed(
              vms.map(({ name }) => name),
              20,
            ),
            'Disks that exist only on this node are lost. You must then restore their VMs from backups.',
          ]}
        />
      )}
      <CheckField
        label={`${node.name} is powered off, and stays off permanently`}
        {...field}
        help={
          node.vms > 0
            ? 'If it still runs, a VM would run twice.'
            : 'Holm needs this if volumes, copies of disks or items of the trash remain on it, which are then lost.'
        }
      />
    </>
  );
}

export function RemoveNodePanel({ node, vms }: RemovalProps): VNode {
  const [isOff, setOff] = useState(false);
  async function submit(): Promise<undefined> {
    const { warnings } = await write('delete', '/v1/nodes/{node}', {
      path: { node: String(node.id) },
      query: { confirm_node_off: isOff || undefined },
    });
    notify(`Removing ${node.name}.`, warnings);
    navigate(href(['nodes']), { replace: true });
  }
  return (
    <FormPanel
      title={`Remove ${node.name}?`}
      isConfirmation
      isDestructive
      isBlocked={(node.up && node.vms > 0) || (node.vms > 0 && !isOff)}
      command={holm('node remove', [node.name], { 'confirm-node-off': isOff })}
      submitLabel={`Remove ${node.name}`}
      onSubmit={submit}
    >
      <p>The machine leaves the cluster permanently. To use it again, you must reset it and add it as a new node.</p>
      {node.vms > 0 && node.up && (
        <Callout tone="warn" text={`${node.name} still has ${count(node.vms, 'VM')}.`}>
          <p>
            <a href={panelHref('drain')}>Move them to other nodes first</a>
          </p>
        </Callout>
      )}
      {!node.up && <Loss node={node} vms={vms} value={isOff} onChange={setOff} />}
    </FormPanel>
  );
}

export function ReplaceNodePanel({ node, vms }: RemovalProps): VNode {
  const [isOff, setOff] = useState(false);
  const [join, setJoin] = useState<{ token: JoinSecret; setup: NodeSetup }>();
  async function submit(): Promise<'stay'> {
    // This comes first, so that its failure leaves no unused token.
    const setup = await readSetup(node.id);
    setJoin({ setup, token: await createJoinToken({ replaces: String(node.id), confirm_node_off: isOff }) });
    return 'stay';
  }
  if (join) {
    const { token, setup } = join;
    return (
      <InfoPanel title={`Replace ${node.name}`}>
        <p>
          Install Holm on the new machine, and run this command there as root. {node.name} is removed when that machine
          joins.
        </p>
        <Copyable label="Command for the new machine" text={joinCommand(token.secret, node, setup)} />
        <p class="muted">The token expires on {moment(token.expiresAt)}, and is not shown again.</p>
        {setup.left_out.length > 0 && <Callout tone="warn" title="Not carried over" text={setup.left_out} />}
      </InfoPanel>
    );
  }
  return (
    <FormPanel
      title={`Replace ${node.name}`}
      isDestructive={node.vms > 0}
      isBlocked={node.vms > 0 && !isOff}
      command={holm('node replace', [node.name], { 'confirm-node-off': isOff })}
      submitLabel="Create join token"
      onSubmit={submit}
    >
      <p>
        A new machine takes the name of {node.name}, and can reuse its addresses. The next step shows the command to run
        on it. If a spare machine is waiting,{' '}
        <a class="inline" href={href(['nodes'], { do: 'spares', on: node.name })}>
          adopt the spare
        </a>{' '}
        instead.
      </p>
      <Loss node={node} vms={vms} value={isOff} onChange={setOff} />
    </FormPanel>
  );
}
