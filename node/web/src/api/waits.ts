// The requests of this tab whose work continues in the cluster. `operations/follow.ts` reads their status.

import { signal } from '@preact/signals';
import type { Problem } from './problem';
import type { Operation, WaitStatus } from './types';

/** The response at the path of a wait. Only an operation has a description and warnings. */
export type Status = WaitStatus & Partial<Pick<Operation, 'description' | 'warnings'>>;

export interface Wait {
  path: string;
  project?: string;
  /** The name of the changed record, for a status without a description. */
  subject: string;
  /** The warnings in the first response of an operation, which later ones can lack. */
  warnings: string[];
  showsWarnings?: boolean;
  status?: Status;
  /** A form that shows the progress and the result itself. */
  form?: { onProgress: (status: Status) => void; onEnd: () => void; onLost: (problem: Problem) => void };
}

export interface WaitOptions {
  onProgress?: (status: Status) => void;
  /** The caller shows the warnings of the first response, so the result omits them. */
  showsWarnings?: boolean;
  /** The first response is the result, and a later notice of success could contradict it. */
  skipsWait?: boolean;
}

export const waits = signal<Wait[]>([]);

/** Adds the wait that `response` names, if there is one. With `onProgress`, this resolves only after the wait. */
export async function addWait(
  { headers }: Response,
  reply: unknown,
  { project, onProgress, showsWarnings, skipsWait }: WaitOptions & { project?: string },
): Promise<void> {
  // A daemon before 0.5.0 names only its operations.
  const path = headers.get('Holm-Wait') ?? headers.get('Location')?.match(/^.*\/v1\/operations\/.+/)?.[0];
  // The request carries the session's secret, so it must stay on this node.
  if (skipsWait || !path?.startsWith('/v1/')) return;
  const first = (reply ?? {}) as Partial<Status> & { name?: string };
  const subject = first.name ?? first.description ?? 'Your request';
  const warnings = ('progress' in first && first.warnings) || [];
  await new Promise<void>((onEnd, onLost) => {
    const form = onProgress && { onProgress, onEnd, onLost };
    waits.value = [...waits.value, { path, project, subject, warnings, showsWarnings, form }];
    if (!form) onEnd();
  });
}
