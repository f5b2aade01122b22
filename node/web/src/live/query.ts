import { useEffect, useRef, useState } from 'preact/hooks';
import { asProblem, type Problem } from '../api/problem';
import type { ClusterEvent } from '../api/types';
import { onEvents } from './connection';
import { Refresher } from './refresher';

const RETRY_MS = 2000;
const TYPING_MS = 250;

/** With both fields set, `data` is from before the problem. With neither, the first read is under way. */
export interface Query<T> {
  data?: T;
  problem?: Problem;
}

export interface QueryOptions<T> {
  /** For values that change without an event, such as progress. Returns the time until the next read. */
  refreshMs?: (data: T) => number | undefined;
  /** For expensive reads. The least time between the end of one read and the start of the next. */
  gapMs?: number;
  /** For dry runs in forms. The read waits for a pause in typing, and events do not repeat it. */
  isPreview?: boolean;
  /** For filters. The first read waits for a pause in typing. */
  isTyped?: boolean;
  /** For expensive reads that few events affect. */
  isChangedBy?: (event: ClusterEvent) => boolean;
}

/** Reads data, and reads it again after events. `key` identifies the arguments of `load`. Null reads nothing. */
export function useQuery<T>(
  key: string | null,
  load: (signal: AbortSignal) => Promise<T>,
  { refreshMs, gapMs, isPreview, isTyped, isChangedBy = () => true }: QueryOptions<T> = {},
): Query<T> {
  const [result, setResult] = useState<Query<T> & { key?: string }>({});
  const latestLoad = useRef(load);
  latestLoad.current = load;

  useEffect(() => {
    if (key === null) return undefined;
    let data: T | undefined;
    const refresher = new Refresher(async (signal) => {
      try {
        data = await latestLoad.current(signal);
        if (!signal.aborted) setResult({ key, data });
        return refreshMs?.(data);
      } catch (error) {
        const problem = asProblem(error);
        if (problem.code === 'not_found') data = undefined;
        if (!signal.aborted) setResult({ key, data, problem });
        return problem.isTemporary || problem.code.endsWith('_unreachable') ? RETRY_MS : undefined;
      }
    }, gapMs);
    const timer = setTimeout(() => refresher.request(), isPreview || isTyped ? TYPING_MS : 0);
    const unsubscribe = isPreview
      ? undefined
      : onEvents((events) => {
          if (events === 'unknown' || events.some(isChangedBy)) refresher.request();
        });
    return () => {
      clearTimeout(timer);
      unsubscribe?.();
      refresher.stop();
    };
  }, [key]);

  return result.key === key ? result : {};
}
