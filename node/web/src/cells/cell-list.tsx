import type { VNode } from 'preact';
import { list } from '../api/client';
import type { Cell } from '../api/types';
import { useQuery } from '../live/query';
import { count, mebibytes, moment, number } from '../text/units';
import { Badge, type Status } from '../widgets/badge';
import { Empty, Loaded, Page } from '../widgets/page';
import { Prose } from '../widgets/prose';
import { Table } from '../widgets/table';

function cellStatus({ up, draining, enabled }: Cell): Status {
  if (!up) return { label: 'disconnected', tone: 'bad' };
  if (draining) return { label: 'draining', tone: 'warn' };
  return enabled ? { label: 'connected', tone: 'good' } : { label: 'cordoned', tone: 'warn' };
}

function freeCapacity(cell: Cell): string {
  const sum = (field: 'vcpus' | 'memory_mib'): number =>
    Object.values(cell.zones).reduce((total, zone) => total + zone.free[field], 0);
  return `${count(sum('vcpus'), 'vCPU')} · ${mebibytes(sum('memory_mib'))}`;
}

export function CellsPage(): VNode {
  const query = useQuery('cells', (signal) => list('/v1/cells', { signal }), { refreshMs: () => 10_000 });
  return (
    <Page title="Cells" summary="Other clusters that you manage from this one">
      <Loaded query={query}>
        {(cells) =>
          cells.length === 0 ? (
            <Empty
              icon="cell"
              title="No cells"
              text="To manage another site from here, run `holm cell token create` on this cluster, and `holm cell join` on the other one."
            />
          ) : (
            <Table
              label="Cells"
              rows={cells}
              rowKey={(cell) => cell.id}
              columns={[
                { title: 'Name', cell: (cell) => <span class="name">{cell.name}</span> },
                {
                  title: 'Status',
                  cell: (cell) => (
                    <>
                      <Badge {...cellStatus(cell)} />
                      {!cell.up && <p class="muted">These figures are from {moment(cell.up_changed_at)}.</p>}
                      {cell.drain_waits_for && (
                        <p class="muted">
                          <Prose text={cell.drain_waits_for} />
                        </p>
                      )}
                    </>
                  ),
                },
                { title: 'Nodes', cell: (cell) => `${cell.nodes_up} of ${cell.nodes} up` },
                { title: 'VMs', cell: (cell) => number(cell.vms) },
                { title: 'Free', cell: freeCapacity },
              ]}
            />
          )
        }
      </Loaded>
    </Page>
  );
}
