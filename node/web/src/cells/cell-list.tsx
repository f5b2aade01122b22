import type { VNode } from 'preact';
import { cellHref } from '../api/remote';
import type { Cell, Rollout } from '../api/types';
import { assess, backups } from '../fleet/assessment';
import { hostWorkByCell, type Revision, revisionsByCell } from '../rollouts/revisions';
import { STAGE_TONES } from '../rollouts/stages';
import { may } from '../session/session';
import { href, panelHref, panelTarget, param } from '../shell/router';
import { count, mebibytes, moment } from '../text/units';
import { Badge } from '../widgets/badge';
import { Menu } from '../widgets/menu';
import { Age, Prose } from '../widgets/prose';
import { SearchedTable } from '../widgets/searched-table';
import { NodeFaults, NodesPanel } from './cell-nodes';
import { CellPanel } from './cell-panels';
import { Hosts, Problems, Sites } from './cell-reports';
import { cellStatus, labelsOf } from './cell-state';

function freeCapacity(cell: Cell): string {
  if (Object.keys(cell.zones).length === 0) return 'Unknown';
  const sum = (field: 'vcpus' | 'memory_mib'): number =>
    Object.values(cell.zones).reduce((total, zone) => total + zone.free[field], 0);
  return `${count(sum('vcpus'), 'vCPU')} · ${mebibytes(sum('memory_mib'))}`;
}

function Health({ cell }: { cell: Cell }): VNode {
  return (
    <>
      <Badge {...cellStatus(cell)} />
      <p class="muted">
        {cell.nodes_up} of {cell.nodes} up{!cell.up && `, as of ${moment(cell.up_changed_at)}`}
      </p>
      {cell.faulty_nodes?.map((node) => (
        <NodeFaults key={node.line} node={node} />
      ))}
      <Problems cell={cell} />
      {cellStatus(cell).tone === 'bad' && may('GET /v1/cells/{cell}/nodes') && (
        <p>
          <a class="inline" href={panelHref('machines', cell.id)}>
            Machines and repairs
          </a>
        </p>
      )}
      {cell.drain_waits_for && (
        <p class="muted">
          <Prose text={cell.drain_waits_for} />
        </p>
      )}
    </>
  );
}

function Backups({ cell }: { cell: Cell }): VNode {
  const { oldest_backup_at: oldest, vms_without_backup: without } = cell;
  if (!oldest && !without) return <span class="muted">None reported</span>;
  return (
    <div class={backups(cell).some(([level]) => level === 'warn') ? 'warn toned' : undefined}>
      {oldest && <Age at={oldest} />}
      {without ? <p>{count(without, 'VM has', 'VMs have')} none</p> : null}
    </div>
  );
}

/** Before cluster version 8, only the list of rollouts has the revisions. */
function Revisions({ revisions = [] }: { revisions?: Revision[] }): VNode {
  if (revisions.length === 0) return <span class="muted">No rollout</span>;
  const rollout = (id: string): VNode => (
    <a class="inline" href={href(['cells', 'rollouts', id])}>
      rollout {id}
    </a>
  );
  return (
    <>
      {revisions.map(({ site, applied, pending }) => (
        <div key={site}>
          {site}
          {applied && <>: {rollout(applied)}</>}
          {pending && (
            <p>
              {pending.isUndo && 'undo of '}
              {rollout(pending.rollout)} <Badge label={pending.stage} tone={STAGE_TONES[pending.stage]} />
            </p>
          )}
        </div>
      ))}
    </>
  );
}

/** The cells that need attention come first. */
export function CellList({ cells, rollouts }: { cells: Cell[]; rollouts: Rollout[] }): VNode {
  const [revisions, hostWork] = [revisionsByCell(rollouts), hostWorkByCell(rollouts)];
  const canChange = may('PATCH /v1/cells/{cell}');
  const chosen = canChange && panelTarget(param('do'), cells);
  const examined = panelTarget('machines', cells);
  const actions = ({ id, name, enabled, draining }: Cell): VNode => (
    <Menu
      label="Actions"
      subject={name}
      items={[
        { label: 'Edit labels', href: panelHref('label', id) },
        { label: enabled ? 'Cordon' : 'Uncordon', href: panelHref(enabled ? 'disable' : 'enable', id) },
        !draining && { label: 'Drain', href: panelHref('drain', id) },
        { label: 'Remove', href: panelHref('remove', id), isDestructive: true },
      ]}
    />
  );
  return (
    <>
      <SearchedTable
        label="Cells"
        rows={assess({ cells, rollouts }).map(({ cell }) => cell)}
        rowKey={({ id }) => id}
        searchText={(cell) =>
          [cell.name, cellStatus(cell).label, ...labelsOf(cell), ...(cell.hosts?.releases ?? [])].join(' ')
        }
        columns={[
          {
            title: 'Name',
            cell: (cell) => (
              <>
                <a class="name" href={cellHref(cell.name)} target="_self">
                  {cell.name}
                </a>
                {labelsOf(cell).map((label) => (
                  <span key={label} class="tag">
                    {label}
                  </span>
                ))}
              </>
            ),
          },
          { title: 'Health', cell: (cell) => <Health cell={cell} /> },
          {
            title: 'VMs',
            cell: (cell) => (
              <>
                <a href={href(['vms'], { q: `${cell.name}/` })}>{count(cell.vms, 'VM')}</a>
                <p class="muted">Free: {freeCapacity(cell)}</p>
              </>
            ),
          },
          { title: 'Oldest backup', cell: (cell) => <Backups cell={cell} /> },
          {
            title: 'Revision',
            cell: ({ name, sites }) =>
              sites?.length ? <Sites sites={sites} /> : <Revisions revisions={revisions.get(name)} />,
          },
          {
            title: 'Release',
            cell: ({ name, hosts, upgrade_advice }) => (
              <>
                <Hosts hosts={hosts} />
                {upgrade_advice && <p class="warn toned">{upgrade_advice}</p>}
                {hostWork.get(name)?.length ? <Revisions revisions={hostWork.get(name)} /> : null}
              </>
            ),
          },
          canChange && { title: '', cell: actions },
        ]}
      />
      {examined && <NodesPanel key={examined.id} cell={examined} />}
      {chosen && <CellPanel key={param('do')} form={param('do')} cell={chosen} />}
    </>
  );
}
