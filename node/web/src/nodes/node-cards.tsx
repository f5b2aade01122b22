import type { VNode } from 'preact';
import { useMemo } from 'preact/hooks';
import type { ClusterNode, Vm } from '../api/types';
import { vmStore } from '../live/vm-store';
import { href } from '../shell/router';
import { count } from '../text/units';
import { statusOf } from '../vms/vm-state';
import { NodeLink } from './node-link';
import { NodeBadges, NodeMeters } from './node-state';

const MAX_SQUARES = 60;

/** One card per node, with its allocations and a square for each of its VMs. */
export function NodeCards({ nodes }: { nodes: ClusterNode[] }): VNode {
  const vms = vmStore.value.data;
  const byNode = useMemo(() => Map.groupBy(vms ?? [], (vm) => (vm.cell ? undefined : vm.node)), [vms]);
  return (
    <ul class="node-cards">
      {nodes.map((node) => (
        <li key={node.id} class="card" aria-label={node.name}>
          <div class="padded stack grow">
            <div class="row tight">
              <span class="grow">
                <NodeLink name={node.name} />
              </span>
              <NodeBadges node={node} />
            </div>
            <NodeMeters node={node} />
            <Squares vms={byNode.get(node.name) ?? []} />
          </div>
          <div class="card-foot row">
            <a class="grow" href={href(['vms'], { node: node.name })}>
              {count(node.vms, 'VM')}
            </a>
            <a href={href(['what-if'], { lose: node.name })}>What if {node.name} fails?</a>
          </div>
        </li>
      ))}
    </ul>
  );
}

function Squares({ vms }: { vms: Vm[] }): VNode | null {
  if (vms.length === 0) return null;
  return (
    <div class="squares" aria-hidden="true">
      {vms.slice(0, MAX_SQUARES).map((vm) => (
        <span key={vm.id} class={statusOf(vm).tone} title={`${vm.name}: ${statusOf(vm).label}`} />
      ))}
      {vms.length > MAX_SQUARES && '…'}
    </div>
  );
}
