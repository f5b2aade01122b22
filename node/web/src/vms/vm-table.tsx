// The table of VMs. Only the rows near the viewport exist, so its cost does not depend on the number of VMs.

import type { VNode } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { Usage, Vm } from '../api/types';
import { href, param, setParams } from '../shell/router';
import { bytes, count, gibibytes, mebibytes } from '../text/units';
import { Badge, SimulatedBadge } from '../widgets/badge';
import { Icon } from '../widgets/icon';
import { Bar } from '../widgets/meter';
import { locationOf } from './filter';
import { RowKeys } from './row-keys';
import { useRowUsage } from './row-usage';
import { addressesOf, fullName, isSimulated, needsRestart, presentSize, statusOf } from './vm-state';

const ROW_PX = 48;
/** Rows beyond the viewport, so that Tab always finds the next one. */
const SPARE_ROWS = 6;

export interface Selection {
  ids: ReadonlySet<string>;
  set: (ids: ReadonlySet<string>) => void;
}

interface VmTableProps {
  vms: Vm[];
  /** Identifies the filters and the order that gave `vms`. */
  choice: string;
  selection?: Selection;
}

export function VmTable({ vms, choice, selection }: VmTableProps): VNode {
  const [rowKeys] = useState(() => new RowKeys());
  const body = useRef<HTMLTableSectionElement>(null);
  const [view, setView] = useState({ top: 0, rows: Math.ceil(innerHeight / ROW_PX) });

  useLayoutEffect(() => {
    const listening = new AbortController();
    const measure = (): void => {
      const top = Math.max(0, Math.floor(-(body.current?.getBoundingClientRect().top ?? 0) / ROW_PX));
      const rows = Math.ceil(innerHeight / ROW_PX);
      setView((old) => (old.top === top && old.rows === rows ? old : { top, rows }));
    };
    for (const type of ['scroll', 'resize'])
      addEventListener(type, measure, { signal: listening.signal, passive: true });
    measure();
    return () => listening.abort();
  }, []);

  const end = Math.min(vms.length, view.top + view.rows + SPARE_ROWS);
  const start = Math.max(0, end - view.rows - 2 * SPARE_ROWS);
  const near = vms.slice(start, end);
  const usage = useRowUsage(near);
  const keys = rowKeys.assign(
    near.map((vm) => vm.id),
    choice,
  );
  return (
    <div class="card">
      <table class="table vm-table" aria-label="VMs" aria-rowcount={vms.length + 1}>
        <thead>
          <tr aria-rowindex={1}>
            {selection && <SelectAll vms={vms} selection={selection} />}
            <SortHeader column="name" label="Name" />
            <SortHeader column="status" label="Status" />
            <SortHeader column="node" label="Node" />
            <th scope="col" class="column-cpu">
              CPU
            </th>
            <SortHeader column="size" label="Memory" />
            <th scope="col" class="column-disk">
              Disk
            </th>
            <th scope="col" class="column-address">
              Address
            </th>
          </tr>
        </thead>
        <tbody ref={body}>
          <Spacer rows={start} />
          {near.map((vm, offset) => (
            <Row key={keys[offset]} vm={vm} index={start + offset} usage={usage?.get(vm.id)} selection={selection} />
          ))}
          <Spacer rows={vms.length - end} />
        </tbody>
      </table>
    </div>
  );
}

function Spacer({ rows }: { rows: number }): VNode | null {
  // biome-ignore lint/a11y/noAriaHiddenOnFocusable: This row is empty and cannot get the focus.
  return rows > 0 ? <tr aria-hidden="true" style={{ height: `${rows * ROW_PX}px` }} /> : null;
}

function SelectAll({ vms, selection }: { vms: Vm[]; selection: Selection }): VNode {
  const isAll = vms.every((vm) => selection.ids.has(vm.id));
  return (
    <th scope="col" class="column-select">
      <label>
        <input
          type="checkbox"
          checked={isAll}
          onChange={() => selection.set(new Set(isAll ? [] : vms.map((vm) => vm.id)))}
        />
        <span class="hidden">Select all matching VMs</span>
      </label>
    </th>
  );
}

function SortHeader({ column, label }: { column: string; label: string }): VNode {
  const order = param('sort') || 'name';
  const direction = order === column ? 'ascending' : order === `-${column}` ? 'descending' : undefined;
  return (
    <th scope="col" class={`column-${column}`} aria-sort={direction}>
      <button type="button" onClick={() => setParams({ sort: direction === 'ascending' ? `-${column}` : column })}>
        {label}
        {direction && <Icon name="down" />}
      </button>
    </th>
  );
}

interface RowProps {
  vm: Vm;
  index: number;
  usage?: Usage;
  selection?: Selection;
}

function Row({ vm, index, usage, selection }: RowProps): VNode {
  const size = presentSize(vm);
  const { cpu_percent: percent, memory_bytes: usedBytes } = (vm.status === 'ACTIVE' && usage) || {};
  const toggle = (): void => {
    const ids = new Set(selection?.ids);
    if (!ids.delete(vm.id)) ids.add(vm.id);
    selection?.set(ids);
  };
  const [address] = addressesOf(vm);
  return (
    <tr aria-rowindex={index + 2} style={{ height: `${ROW_PX}px` }}>
      {selection && (
        <td class="column-select">
          <label>
            <input
              type="checkbox"
              aria-label={`Select ${fullName(vm)}`}
              checked={selection.ids.has(vm.id)}
              onChange={toggle}
            />
          </label>
        </td>
      )}
      <td>
        <a class="name" href={href(['vms', vm.id])}>
          {vm.project !== 'default' && <span class="muted">{vm.project}/</span>}
          {fullName(vm)}
        </a>
        {vm.tags?.map((tag) => (
          <span key={tag} class="tag">
            {tag}
          </span>
        ))}
        <span class="muted second-line">{vm.description}</span>
      </td>
      <td class="column-status">
        <Badge {...statusOf(vm)} /> {isSimulated(vm) && <SimulatedBadge />}
        {needsRestart(vm) && <span class="second-line warn toned">restart needed</span>}
      </td>
      <td class="column-node">{locationOf(vm) || <span class="muted">none</span>}</td>
      {typeof percent === 'number' ? (
        <td class="column-cpu">
          {Math.round(percent)}% <span class="muted">of {size.vcpus}</span>
          <Bar share={percent / 100} />
        </td>
      ) : (
        <td class="column-cpu muted">{count(size.vcpus, 'vCPU')}</td>
      )}
      {typeof usedBytes === 'number' ? (
        <td class="column-size">
          {bytes(usedBytes)} <span class="muted">of {mebibytes(size.memory_mib)}</span>
          <Bar share={usedBytes / 2 ** 20 / size.memory_mib} />
        </td>
      ) : (
        <td class="column-size muted">{mebibytes(size.memory_mib)}</td>
      )}
      <td class="column-disk muted">{size.disk_gib > 0 && gibibytes(size.disk_gib)}</td>
      <td class={address ? 'column-address mono' : 'column-address muted'}>
        {address ?? (vm.ports?.length ? 'From your router' : '')}
      </td>
    </tr>
  );
}
