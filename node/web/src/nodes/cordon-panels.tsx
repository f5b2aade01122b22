import type { VNode } from 'preact';
import { write } from '../api/client';
import type { ClusterNode } from '../api/types';
import { notify } from '../shell/notices';
import { holm } from '../text/command';
import { Callout } from '../widgets/callout';
import { ConfirmPanel } from '../widgets/confirm-panel';
import { FormPanel } from '../widgets/panel';

export function CordonPanel({ node, verb }: { node: ClusterNode; verb: 'cordon' | 'uncordon' }): VNode {
  const enabled = verb === 'uncordon';
  const label = `${enabled ? 'Uncordon' : 'Cordon'} ${node.name}`;
  async function submit(): Promise<undefined> {
    await write('patch', '/v1/nodes/{node}', { path: { node: String(node.id) }, body: { enabled } });
    notify(enabled ? `${node.name} accepts new VMs again.` : `${node.name} no longer accepts new VMs.`);
  }
  return (
    <FormPanel
      title={`${label}?`}
      isConfirmation
      command={holm(`node ${verb}`, [node.name])}
      submitLabel={label}
      onSubmit={submit}
    >
      <p>
        {enabled
          ? 'Holm places new VMs on this node again. VMs that have left do not move back.'
          : 'Holm stops placing new VMs on this node. Its VMs keep running.'}
      </p>
    </FormPanel>
  );
}

export function CancelDrainPanel({ node }: { node: ClusterNode }): VNode {
  async function submit(): Promise<undefined> {
    await write('delete', '/v1/nodes/{node}/drain', { path: { node: String(node.id) } });
    notify(`The drain of ${node.name} is cancelled.`);
  }
  return (
    <FormPanel
      title={`Cancel the drain of ${node.name}?`}
      isConfirmation
      command={holm('node drain', [node.name], { cancel: true })}
      submitLabel="Cancel drain"
      onSubmit={submit}
    >
      <p>VMs that have moved stay on their new nodes. The node stays cordoned.</p>
    </FormPanel>
  );
}

export function EndMaintenancePanel({ node }: { node: ClusterNode }): VNode {
  return (
    <ConfirmPanel
      action="End maintenance"
      command={holm('node maintenance', [node.name, 'off'])}
      notice={`The maintenance of ${node.name} has ended.`}
      request={() => write('delete', '/v1/nodes/{node}/maintenance', { path: { node: String(node.id) } })}
    >
      <p>
        {node.name} accepts VMs again, and the VMs that were stopped for the maintenance start.
        {node.displaced_vms && ' To migrate the other VMs back, choose Return VMs afterwards.'}
      </p>
      {!node.up && (
        <Callout tone="warn" text={`${node.name} is down. After the maintenance, Holm treats it as a failed node.`} />
      )}
    </ConfirmPanel>
  );
}
