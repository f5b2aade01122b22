// Reports the result of an operation that was started from this tab.

import { read } from '../api/client';
import { asProblem } from '../api/problem';
import type { Operation } from '../api/types';
import { onEvents } from '../live/connection';
import { Refresher } from '../live/refresher';
import { notify, notifyFailure, notifyProblem } from '../shell/notices';

const POLL_MS = 3000;

function report({ state, description, result, next_step }: Operation, warnings: string[]): void {
  if (state === 'succeeded') notify(result?.message ?? `${description}: done.`, warnings);
  else notifyFailure(`${description}: ${state}.`, result?.message, next_step, ...warnings);
}

/** The warnings in `shown` are not repeated. */
export function follow({ id, cell, description, warnings = [] }: Operation, shown: string[] = []): void {
  const refresher = new Refresher(async (signal) => {
    try {
      const operation = await read('/v1/operations/{operation}', {
        path: { operation: id },
        query: { cell: cell ?? undefined },
        signal,
      });
      if (operation.state === 'running') return POLL_MS;
      const unseen = [...warnings, ...(operation.warnings ?? [])].filter((warning) => !shown.includes(warning));
      report(operation, [...new Set(unseen)]);
    } catch (error) {
      const problem = asProblem(error);
      if (problem.isTemporary || problem.code === 'cell_unreachable') return POLL_MS;
      if (problem.code !== 'unauthenticated') notifyProblem(`${description}: the result is unknown.`, problem);
    }
    unsubscribe();
    refresher.stop();
    return undefined;
  });
  const unsubscribe = onEvents(() => refresher.request());
  refresher.request();
}
