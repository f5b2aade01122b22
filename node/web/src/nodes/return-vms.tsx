import type { VNode } from 'preact';
import { write } from '../api/client';
import { asProblem } from '../api/problem';
import type { ClusterNode } from '../api/types';
import { follow } from '../operations/follow';
import { notifyProblem } from '../shell/notices';
import { holm } from '../text/command';
import { listed } from '../text/units';
import { Callout } from '../widgets/callout';
import { ConfirmPanel } from '../widgets/confirm-panel';

export function ReturnVmsPanel({ node }: { node: ClusterNode }): VNode {
  const vms = node.displaced_vms ?? [];
  const ready = vms.filter((vm) => !vm.awaits_copy);
  const waiting = vms.filter((vm) => vm.awaits_copy).map((vm) => vm.name);
  // The cluster queues the migrations, so they continue after the tab is closed.
  async function request(): Promise<undefined> {
    for (const vm of ready) {
      try {
        follow(await write('post', '/v1/vms/{vm}/migrate', { path: { vm: vm.id }, body: { node: node.name } }));
      } catch (error) {
        notifyProblem(`${vm.name} cannot return to ${node.name}.`, asProblem(error));
      }
    }
  }
  return (
    <ConfirmPanel
      action="Return VMs"
      command={holm('node maintenance', [node.name, 'off'], { 'return-vms': true })}
      isBlocked={ready.length === 0}
      request={request}
    >
      <p>
        {ready.length > 0
          ? `These VMs migrate back to ${node.name} without stopping: ${listed(ready.map((vm) => vm.name))}.`
          : 'No VM can return now.'}
      </p>
      {waiting.length > 0 && (
        <Callout tone="info" text={`These VMs can return when their copies have caught up: ${listed(waiting)}.`} />
      )}
    </ConfirmPanel>
  );
}
