// The table of VMs. Only the rows near the viewport exist, so its cost does not depend on the number of VMs.

import type { VNode } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { Vm } from '../api/types';
import { href, param, setParams } from '../shell/router';
import { Badge, SimulatedBadge } from '../widgets/badge';
import { Icon } from '../widgets/icon';
import { locationOf } from './filter';
import { RowKeys } from './row-keys';
import { addressesOf, isSimulated, sizeOf, statusOf } from './vm-state';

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
            <SortHeader column="size" label="Size" />
            <th scope="col" class="column-address">
              Address
            </th>
          </tr>
        </thead>
        <tbody ref={body}>
          <Spacer rows={start} />
          {near.map((vm, offset) => (
            <Row key={keys[offset]} vm={vm} index={start + offset} selection={selection} />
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

function Row({ vm, index, selection }: { vm: Vm; index: number; selection?: Selection }): VNode {
  const toggle = (): void => {
    const ids = new Set(selection?.ids);
    if (!ids.delete(vm.id)) ids.add(vm.id);
    selection?.set(ids);
  };
  return (
    <tr aria-rowindex={index + 2} style={{ height: `${ROW_PX}px` }}>
      {selection && (
        <td class="column-select">
          <label>
            <input
              type="checkbox"
              aria-label={`Select ${vm.name}`}
              checked={selection.ids.has(vm.id)}
              onChange={toggle}
            />
          </label>
        </td>
      )}
      <td>
        <a class="name" href={href(['vms', vm.id])}>
          {vm.project !== 'default' && <span class="muted">{vm.project}/</span>}
          {vm.name}
        </a>
        {vm.tags?.map((tag) => (
          <span key={tag} class="tag">
            {tag}
          </span>
        ))}
        <span class="muted description">{vm.description}</span>
      </td>
      <td class="column-status">
        <Badge {...statusOf(vm)} /> {isSimulated(vm) && <SimulatedBadge />}
      </td>
      <td class="column-node">{locationOf(vm) || <span class="muted">none</span>}</td>
      <td class="column-size muted">{sizeOf(vm)}</td>
      <td class="column-address mono">{addressesOf(vm)[0]}</td>
    </tr>
  );
}
