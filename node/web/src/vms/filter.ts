import type { Vm } from '../api/types';
import { addressesOf, statusOf } from './vm-state';

export interface VmFilter {
  /** Words that must all occur in the name, description, tags, addresses, image or node. */
  search: string;
  status: string;
  node: string;
  project: string;
}

const searchTexts = new WeakMap<Vm, string>();
const names = new Intl.Collator('en', { numeric: true });

function searchText(vm: Vm): string {
  let text = searchTexts.get(vm);
  if (text === undefined) {
    const parts = [vm.name, vm.description, ...(vm.tags ?? []), ...addressesOf(vm), vm.image.name, locationOf(vm)];
    text = parts.join('\n').toLowerCase();
    searchTexts.set(vm, text);
  }
  return text;
}

/** The VM's node, with its cell if it has one. Empty if the VM is not placed. */
export function locationOf(vm: Vm): string {
  return [vm.cell, vm.node].filter(Boolean).join('/');
}

/** An empty field of the filter matches every VM. */
export function filterVms(vms: Vm[], { search, status, node, project }: VmFilter): Vm[] {
  const words = search.toLowerCase().split(/\s+/).filter(Boolean);
  return vms.filter(
    (vm) =>
      (!status || statusOf(vm).label === status) &&
      (!node || locationOf(vm) === node) &&
      (!project || vm.project === project) &&
      words.every((word) => searchText(vm).includes(word)),
  );
}

const ORDERS = new Map<string, (a: Vm, b: Vm) => number>([
  ['status', (a, b) => names.compare(statusOf(a).label, statusOf(b).label)],
  ['node', (a, b) => names.compare(locationOf(a), locationOf(b))],
  ['size', (a, b) => a.flavor.memory_mib - b.flavor.memory_mib],
]);

/** Sorts by a column, and then by name. A `-` before the column reverses the order. */
export function sortVms(vms: Vm[], order: string): Vm[] {
  const compare = ORDERS.get(order.replace(/^-/, ''));
  const sorted = vms.toSorted((a, b) => compare?.(a, b) || names.compare(a.name, b.name));
  return order.startsWith('-') ? sorted.reverse() : sorted;
}
