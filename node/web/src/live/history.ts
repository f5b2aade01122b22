import { useMemo } from 'preact/hooks';
import { read } from '../api/client';
import { asProblem } from '../api/problem';
import { sendForJson } from '../api/transport';
import type { ClusterEvent } from '../api/types';
import { type Query, useQuery } from './query';

interface Page {
  items: ClusterEvent[];
  next?: string | null;
  revision: number;
}

async function pageAfter(since: number | undefined, signal: AbortSignal): Promise<Page> {
  const url = '/v1/events?follow=false&limit=1000';
  try {
    return await sendForJson(since === undefined ? url : `${url}&since=${since}`, { signal });
  } catch (error) {
    if (asProblem(error).code !== 'compacted') throw error;
    return sendForJson(url, { signal });
  }
}

export interface HistoryFilter {
  /** Identifies `matches`. */
  key: string;
  matches: (event: ClusterEvent) => boolean;
  limit: number;
  /** How many revisions to look back. The default is all events that the cluster still stores. */
  revisions?: number;
}

/** The latest matching events, newest first. The API cannot filter events, so each page is read once. */
export function useHistory({ key, matches, limit, revisions }: HistoryFilter): Query<ClusterEvent[]> {
  const seen = useMemo<{ events: ClusterEvent[]; revision?: number }>(() => ({ events: [] }), [key]);
  return useQuery(key, async (signal) => {
    if (revisions !== undefined && seen.revision === undefined) {
      seen.revision = Math.max(0, (await read('/v1/cluster', { signal })).revision - revisions);
    }
    for (;;) {
      const page = await pageAfter(seen.revision, signal);
      seen.events = [...page.items.filter(matches).reverse(), ...seen.events].slice(0, limit);
      seen.revision = page.next ? Number(page.next) : page.revision;
      if (!page.next) return seen.events;
    }
  });
}
