// The current usage of the VMs in the list. Its cost does not grow with a long list.

import { list, read } from '../api/client';
import type { Usage, Vm } from '../api/types';
import { useQuery } from '../live/query';
import { vmStore } from '../live/vm-store';
import { everyProject } from '../session/session';
import { isSimulated } from './vm-state';

const REFRESH_MS = 10_000;
/** With more VMs, a request for each visible row is cheaper than one for all VMs. */
const LIST_MAX = 200;

async function readEach(ids: string[], signal: AbortSignal): Promise<Map<string, Usage>> {
  const usage = new Map<string, Usage>();
  for (const vm of ids) {
    // One row without figures, for example of a deleted VM, must not hide the others.
    const one = await read('/v1/vms/{vm}/usage', { path: { vm }, signal }).catch(() => signal.throwIfAborted());
    if (one) usage.set(vm, one);
  }
  return usage;
}

async function readAll(signal: AbortSignal): Promise<Map<string, Usage>> {
  return new Map((await list('/v1/usage/vms', { ...everyProject(), signal })).map(({ id, usage }) => [id, usage]));
}

/** Returns the usage by id. After a failure it returns none, so that old figures do not look current. */
export function useRowUsage(visible: Vm[]): Map<string, Usage> | undefined {
  const ids = visible.filter((vm) => vm.status === 'ACTIVE' && !vm.cell && !isSimulated(vm)).map((vm) => vm.id);
  const isShort = (vmStore.peek().data?.length ?? 0) <= LIST_MAX;
  const key = ids.length === 0 ? null : isShort ? 'all' : ids.join();
  const { data, problem } = useQuery(key, (signal) => (isShort ? readAll(signal) : readEach(ids, signal)), {
    refreshMs: () => REFRESH_MS,
    isPreview: true,
  });
  return problem ? undefined : data;
}
