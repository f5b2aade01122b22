import type { VNode } from 'preact';
import type { ClusterNode, Vm } from '../api/types';
import { vmStore } from '../live/vm-store';
import { href } from '../shell/router';
import { count } from '../text/units';
import { sizeOf, statusOf } from '../vms/vm-state';
import { Badge } from '../widgets/badge';
import { Loaded, Section } from '../widgets/page';
import { projectColumn, Table } from '../widgets/table';

const SHOWN = 20;

export function NodeVms({ node, vms }: { node: ClusterNode; vms: Vm[] }): VNode {
  const { isComplete, problem } = vmStore.value;
  const all = vms.length > 0 && (
    <a href={href(['vms'], { node: node.name })}>Show {count(vms.length, 'VM')} in the list</a>
  );
  return (
    <Section title="VMs on this node" actions={all}>
      <Loaded query={{ data: isComplete ? vms : undefined, problem }}>
        {() =>
          vms.length === 0 ? (
            <p class="card padded muted">No VM is on this node.</p>
          ) : (
            <Table
              label="VMs on this node"
              rows={vms.slice(0, SHOWN)}
              rowKey={({ id }) => id}
              columns={[
                {
                  title: 'Name',
                  cell: ({ id, name }) => (
                    <a class="name" href={href(['vms', id])}>
                      {name}
                    </a>
                  ),
                },
                projectColumn(vms),
                { title: 'Status', cell: (vm) => <Badge {...statusOf(vm)} /> },
                { title: 'Size', cell: sizeOf },
                {
                  title: 'If it fails',
                  cell: ({ replication, availability }) =>
                    replication
                      ? 'Has a second copy'
                      : availability === 'failover'
                        ? 'Restarts elsewhere'
                        : 'Waits for the node',
                },
              ]}
            />
          )
        }
      </Loaded>
    </Section>
  );
}
