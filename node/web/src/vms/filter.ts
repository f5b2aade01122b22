// Sorts and filters the list of VMs. Both work on short entries, because reading thousands of records is too slow for typing.

import type { Vm } from '../api/types';
import { addressesOf, fullName, presentSize, statusOf } from './vm-state';

export interface VmFilter {
  /** Words that must all occur in the name, description, tags, addresses, image or node. */
  search: string;
  status: string;
  node: string;
  project: string;
}

/** The values of a VM by which the list sorts and filters. */
export interface Entry {
  vm: Vm;
  status: string;
  node: string;
  project: string;
  memoryMib: number;
  nameKey: string;
  nodeKey: string;
  searchText: string;
}

const entries = new WeakMap<Vm, Entry>();

/** The VM's node, with its cell if it has one. Empty if the VM is not placed. */
export function locationOf({ cell, node }: Vm): string {
  return cell && node ? `${cell}/${node}` : cell || node || '';
}

/** Makes `<` put `web-9` before `web-10`: each number begins with its length. `Intl.Collator` is several times slower. */
function sortKey(name: string): string {
  return name
    .toLowerCase()
    .replace(/0*(\d+)/g, (_, digits: string) => `0${String.fromCharCode(digits.length)}${digits}`);
}

/** Each record is read once, when it first appears in the list. */
export function entryOf(vm: Vm): Entry {
  let entry = entries.get(vm);
  if (!entry) {
    const node = locationOf(vm);
    const searched = [fullName(vm), vm.description, ...(vm.tags ?? []), ...addressesOf(vm), vm.image.name, node];
    entry = {
      vm,
      status: statusOf(vm).label,
      node,
      project: vm.project,
      memoryMib: presentSize(vm).memory_mib,
      nameKey: sortKey(fullName(vm)),
      nodeKey: sortKey(node),
      searchText: searched.join('\n').toLowerCase(),
    };
    entries.set(vm, entry);
  }
  return entry;
}

/** An empty field of the filter matches every VM. */
export function filterVms(all: Entry[], { search, status, node, project }: VmFilter): Vm[] {
  let found = all;
  if (status) found = found.filter((entry) => entry.status === status);
  if (node) found = found.filter((entry) => entry.node === node);
  if (project) found = found.filter((entry) => entry.project === project);
  for (const word of search.toLowerCase().match(/\S+/g) ?? []) {
    found = found.filter((entry) => entry.searchText.includes(word));
  }
  return found.map((entry) => entry.vm);
}

function compareKeys(a: string, b: string): number {
  return a < b ? -1 : Number(a > b);
}

const ORDERS = new Map<string, (a: Entry, b: Entry) => number>([
  ['status', (a, b) => compareKeys(a.status, b.status)],
  ['node', (a, b) => compareKeys(a.nodeKey, b.nodeKey)],
  ['size', (a, b) => a.memoryMib - b.memoryMib],
]);

/** Sorts by a column, and then by name. A `-` before the column reverses the order. */
export function sortEntries(all: Entry[], order: string): Entry[] {
  const compare = ORDERS.get(order.replace(/^-/, ''));
  const sorted = all.toSorted((a, b) => compare?.(a, b) || compareKeys(a.nameKey, b.nameKey));
  return order.startsWith('-') ? sorted.reverse() : sorted;
}
