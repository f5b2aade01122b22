import type { VNode } from 'preact';
import { write } from '../api/client';
import type { ClusterNode } from '../api/types';
import { holm } from '../text/command';
import { listed } from '../text/units';
import { Callout } from '../widgets/callout';
import { ConfirmPanel } from '../widgets/confirm-panel';

export function ReturnVmsPanel({ node }: { node: ClusterNode }): VNode {
  const vms = node.displaced_vms ?? [];
  const waiting = vms.filter((vm) => vm.awaits_copy).map((vm) => vm.name);
  async function request(): Promise<undefined> {
    await write('post', '/v1/nodes/{node}/return-vms', { path: { node: node.name } });
  }
  return (
    <ConfirmPanel
      action="Return VMs"
      command={holm('node maintenance', [node.name, 'off'], { 'return-vms': true })}
      isBlocked={vms.length === 0}
      request={request}
    >
      <p>
        {vms.length > 0
          ? `These VMs migrate back to ${node.name} without stopping: ${listed(vms.map((vm) => vm.name))}.`
          : 'No VM can return now.'}
      </p>
      {waiting.length > 0 && (
        <Callout tone="info" text={`These VMs will return when their copies have caught up: ${listed(waiting)}.`} />
      )}
    </ConfirmPanel>
  );
}
