// All VMs that the user can see. The list is read once, and events then name the VMs to read again.

import { computed, signal } from '@preact/signals';
import { useLayoutEffect } from 'preact/hooks';
import { read } from '../api/client';
import { asProblem } from '../api/problem';
import { pause } from '../api/transport';
import type { ClusterEvent, Vm } from '../api/types';
import { everyProject } from '../session/session';
import { isRoutine, onEvents } from './connection';
import type { Query } from './query';
import { Refresher } from './refresher';

/** A small first page puts rows on the screen early. */
const FIRST_PAGE_SIZE = 100;
const PAGE_SIZE = 1000;
/** Some fields change without an event that this user sees, such as the state of a node for a limited token. */
const RELIST_MS_PER_PAGE = 30_000;
const RETRY_MS = 2000;
const HOLD_CHECK_MS = 100;

/** `isComplete` is false while the later pages of the first read are under way. */
export const vmStore = signal<Query<Vm[]> & { isComplete: boolean }>({ isComplete: false });

export const isVmListComplete = computed(() => vmStore.value.isComplete);

let holds = 0;

/** Delays the large pages of the list. Thousands of VMs would slow down a first view that does not show them. */
export function useVmListHold(isHeld: boolean): void {
  useLayoutEffect(() => {
    holds += Number(isHeld);
    return () => {
      holds -= Number(isHeld);
    };
  }, [isHeld]);
}

function affectsManyVms(event: ClusterEvent): boolean {
  return (event.kind === 'node' && !isRoutine(event)) || event.what.startsWith('cell ');
}

export class VmFollower {
  private vms = new Map<string, Vm>();
  private readonly changed = new Set<string>();
  private relistAtMs = 0;
  private readonly refresher = new Refresher((signal) => this.refresh(signal));
  private readonly unsubscribe = onEvents((events) => this.note(events));

  constructor() {
    this.refresher.request();
  }

  close(): void {
    this.unsubscribe();
    this.refresher.stop();
    vmStore.value = { isComplete: false };
  }

  private note(events: ClusterEvent[] | 'unknown'): void {
    if (events === 'unknown' || events.some(affectsManyVms)) {
      this.relistAtMs = 0;
    } else {
      // The event of an operation has the name of its VM, but not the id.
      const names = new Set(events.filter((event) => event.what.startsWith('operation ')).map((event) => event.name));
      if (names.size > 0) for (const vm of this.vms.values()) if (names.has(vm.name)) this.changed.add(vm.id);
      for (const event of events) if (event.kind === 'vm') this.changed.add(event.id);
    }
    this.refresher.request();
  }

  private async refresh(signal: AbortSignal): Promise<number> {
    const ids = [...this.changed];
    this.changed.clear();
    try {
      const isListCheaper = ids.length > 10 + this.vms.size / 100;
      if (isListCheaper || performance.now() >= this.relistAtMs) await this.relist(signal);
      else if (ids.length > 0) await this.reread(ids, signal);
      return Math.max(0, this.relistAtMs - performance.now());
    } catch (error) {
      this.relistAtMs = 0;
      if (!signal.aborted) vmStore.value = { ...vmStore.peek(), problem: asProblem(error) };
      return RETRY_MS;
    }
  }

  private async relist(signal: AbortSignal): Promise<void> {
    this.relistAtMs = performance.now() + RELIST_MS_PER_PAGE * (1 + this.vms.size / PAGE_SIZE);
    const { project, query } = everyProject();
    const vms = new Map<string, Vm>();
    let marker: string | undefined;
    do {
      while (marker && holds > 0 && !signal.aborted) await pause(HOLD_CHECK_MS, signal);
      const limit = marker ? PAGE_SIZE : FIRST_PAGE_SIZE;
      const page = await read('/v1/vms', { project, query: { ...query, limit, marker }, signal });
      signal.throwIfAborted();
      for (const vm of page.items) vms.set(vm.id, vm);
      marker = page.next ?? undefined;
      if (!marker || !vmStore.peek().isComplete) vmStore.value = { data: [...vms.values()], isComplete: !marker };
    } while (marker);
    this.vms = vms;
  }

  private async reread(ids: string[], signal: AbortSignal): Promise<void> {
    for (const id of ids) {
      try {
        this.vms.set(id, await read('/v1/vms/{vm}', { path: { vm: id }, signal }));
      } catch (error) {
        const { code } = asProblem(error);
        if (code === 'not_found') this.vms.delete(id);
        // The list still has the last known state of a VM in a disconnected cell.
        else if (code === 'cell_unreachable') return this.relist(signal);
        else throw error;
      }
    }
    signal.throwIfAborted();
    vmStore.value = { data: [...this.vms.values()], isComplete: true };
  }
}
