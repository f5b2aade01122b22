// Follows the events of the cluster, and reports whether the page's data is current.
//
// Browsers allow six connections to a node across all tabs, so only the tab that was used last holds the event
// stream. Other visible tabs poll for events, and hidden tabs send nothing. The tab with the stream also polls,
// less often, because a stream stays open and silent when the cluster loses its quorum.

import { signal } from '@preact/signals';
import { isQuorumLost, read } from '../api/client';
import { asProblem, type Problem } from '../api/problem';
import { pause, send, sendForJson } from '../api/transport';
import type { ClusterEvent } from '../api/types';
import { frameParser } from './event-parser';

const POLL_MS = 2000;
const POLL_BESIDE_STREAM_MS = 5000;
const POLL_LIMIT_MS = 12_000;

export interface Staleness {
  problem: Problem;
  /** The last time at which the data was known to be current. Absent if it never was. */
  since?: Date;
}

/** Undefined while the data is current. */
export const staleness = signal<Staleness | undefined>(undefined);

/** Receives new events, or `unknown` if events may have been missed. An event can arrive twice. */
export type Listener = (events: ClusterEvent[] | 'unknown') => void;

/** Nodes report their inventory from time to time, which changes no VM and is no news. */
export function isRoutine(event: ClusterEvent): boolean {
  return event.kind === 'node' && event.what === 'reported';
}

const listeners = new Set<Listener>();

export function onEvents(listener: Listener): () => void {
  listeners.add(listener);
  return () => listeners.delete(listener);
}

function announce(events: ClusterEvent[] | 'unknown'): void {
  if (events.length > 0) for (const listener of listeners) listener(events);
}

export class Connection {
  private readonly otherTabs = new BroadcastChannel('holm.stream');
  private readonly closed = new AbortController();
  private polling?: AbortController;
  private stream?: AbortController;
  private hasTurn = false;
  private confirmedAt?: Date;

  /** Follows the events after `revision` until `close` is called. */
  constructor(private revision: number) {
    const { signal } = this.closed;
    this.otherTabs.onmessage = () => {
      this.hasTurn = false;
      this.stream?.abort();
    };
    document.addEventListener('visibilitychange', () => this.followVisibility(), { signal });
    addEventListener('focus', () => this.takeTurn(), { signal });
    this.followVisibility();
  }

  close(): void {
    for (const work of [this.closed, this.polling, this.stream]) work?.abort();
    this.otherTabs.close();
    staleness.value = undefined;
    isQuorumLost.value = false;
  }

  private followVisibility(): void {
    this.polling?.abort();
    if (document.hidden) {
      this.stream?.abort();
      return;
    }
    this.polling = new AbortController();
    this.takeTurn();
    void this.keepPolling(this.polling.signal);
  }

  private takeTurn(): void {
    this.hasTurn = true;
    this.otherTabs.postMessage('taken');
    if (!staleness.peek()) void this.readStream();
  }

  private async keepPolling(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        await this.poll(signal);
        this.markCurrent();
        void this.readStream();
      } catch (error) {
        if (!signal.aborted) this.markStale(asProblem(error));
      }
      await pause(this.stream ? POLL_BESIDE_STREAM_MS : POLL_MS, signal);
    }
  }

  private async poll(signal: AbortSignal): Promise<void> {
    type Page = { items: ClusterEvent[]; next?: string | null; revision: number };
    try {
      const since = this.revision;
      const url = `/v1/events?follow=false&limit=1000&since=${since}`;
      const page = await sendForJson<Page>(url, { signal, limitMs: POLL_LIMIT_MS });
      if (page.revision < since) {
        // The cluster was restored or created again.
        this.revision = page.revision;
        this.stream?.abort();
        announce('unknown');
        return;
      }
      // After more than a page of events, it is cheaper to read the records again.
      announce(page.next ? 'unknown' : page.items.filter((event) => event.revision > this.revision));
      this.revision = Math.max(this.revision, page.revision);
    } catch (error) {
      if (asProblem(error).code !== 'compacted') throw error;
      this.revision = (await read('/v1/cluster', { signal })).revision;
      announce('unknown');
    }
  }

  private async readStream(): Promise<void> {
    if (this.stream || !this.hasTurn || document.hidden || this.closed.signal.aborted) return;
    this.stream = new AbortController();
    try {
      const response = await send(`/v1/events?follow=true&since=${this.revision}`, { signal: this.stream.signal });
      const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
      const parse = frameParser();
      for (let piece = await reader?.read(); piece?.value; piece = await reader?.read()) {
        const frames = parse(piece.value).filter((frame) => frame.event !== 'compacted');
        announce(frames.flatMap((frame) => (frame.data ? [JSON.parse(frame.data) as ClusterEvent] : [])));
        for (const { id } of frames) if (id) this.revision = Math.max(this.revision, Number(id));
      }
    } catch {
      // The next poll fetches the missed events and opens a new stream, or reports why it cannot.
    } finally {
      this.stream = undefined;
    }
  }

  private markCurrent(): void {
    this.confirmedAt = new Date();
    if (!staleness.peek()) return;
    staleness.value = undefined;
    isQuorumLost.value = false;
    announce('unknown');
  }

  private markStale(problem: Problem): void {
    this.stream?.abort();
    staleness.value = { problem, since: this.confirmedAt };
    isQuorumLost.value = problem.code === 'unavailable';
  }
}
