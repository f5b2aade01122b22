import type { VNode } from 'preact';
import type { Operation } from '../api/types';
import { bytes } from '../text/units';
import { Bar } from '../widgets/meter';

/** Progress changes without an event, so running operations are read this often. */
export function progressRefreshMs(operations: Operation[]): number | undefined {
  return operations.some((operation) => operation.state === 'running') ? 1000 : undefined;
}

export function Progress({ operation: { progress } }: { operation: Pick<Operation, 'progress'> }): VNode {
  const total = progress?.total_bytes;
  return (
    <span class="progress">
      <span class="muted">
        {progress?.message ?? 'starting'}
        {total ? ` (${bytes(progress.done_bytes)} of ${bytes(total)})` : ''}
      </span>
      {total ? <Bar share={progress.done_bytes / total} tone="info" /> : null}
    </span>
  );
}
