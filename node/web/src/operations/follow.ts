// Follows the header `Holm-Wait` of every write. The daemon decides whether the work has succeeded.

import { computed } from '@preact/signals';
import { asProblem } from '../api/problem';
import { sendForJson } from '../api/transport';
import { type Status, type Wait, waits } from '../api/waits';
import { onEvents } from '../live/connection';
import { Refresher } from '../live/refresher';
import { notify, notifyFailure, notifyProblem } from '../shell/notices';
import { listed } from '../text/units';

const POLL_MS = 1000;

/** The state stays `running` at this step, until the user acts. */
const LAST_STEP = 'needs_restart';

/** Reads the status once, and returns whether the wait is over. It has no status if its result is unknown. */
async function advance(wait: Wait, signal: AbortSignal): Promise<boolean> {
  try {
    const headers = wait.project ? { 'Holm-Project': wait.project } : undefined;
    // The path of a cell's wait already leads through the top.
    const status = await sendForJson<Status>(wait.path, { headers, signal, isDirect: true });
    const later = (status.warnings ?? []).filter((warning) => !wait.warnings.includes(warning));
    wait.status = { ...status, warnings: wait.showsWarnings ? later : [...wait.warnings, ...later] };
  } catch (error) {
    const problem = asProblem(error);
    if (signal.aborted || problem.isTemporary || problem.code === 'cell_unreachable') return false;
    if (wait.form) wait.form.onLost(problem);
    else if (problem.code !== 'unauthenticated') notifyProblem(`${wait.subject}: the result is unknown.`, problem);
    wait.status = undefined;
    return true;
  }
  const isOver = wait.status.state !== 'running' || wait.status.progress?.step === LAST_STEP;
  if (isOver) wait.form?.onEnd();
  else wait.form?.onProgress(wait.status);
  return isOver;
}

function report(subject: string, { state, description, progress, result, next_step, warnings = [] }: Status): void {
  const title = description ?? subject;
  if (state === 'running')
    notify(
      `${title}: not in effect yet.`,
      [progress?.message, next_step].flatMap((line) => line ?? []),
    );
  else if (result?.code === 'unknown') notify(`${title}: the result is unknown.`, [result.message]);
  else if (result?.code === 'migration_failed') notifyFailure(result.message, next_step, ...warnings);
  else if (state !== 'succeeded') notifyFailure(`${title}: ${state}.`, result?.message, next_step, ...warnings);
  else notify(description && result ? result.message : `${title}: ${result?.message ?? 'done.'}`, warnings);
}

/** Equal results share a notice, because one action can change hundreds of VMs. */
function reportAll(ended: Wait[]): void {
  const groups = new Map<string, { subjects: string[]; status: Status }>();
  for (const { subject, status, form } of ended) {
    if (!status || form) continue;
    const key = JSON.stringify(status);
    groups.set(key, { subjects: [...(groups.get(key)?.subjects ?? []), subject], status });
  }
  for (const { subjects, status } of groups.values()) report(listed(subjects), status);
}

/** Sends one request at a time, however many waits there are. */
export function followWaits(): { close: () => void } {
  const refresher = new Refresher(async (signal) => {
    const ended: Wait[] = [];
    for (const wait of waits.value) if (await advance(wait, signal)) ended.push(wait);
    if (signal.aborted || waits.value.length === 0) return undefined;
    waits.value = waits.value.filter((wait) => !ended.includes(wait));
    reportAll(ended);
    return POLL_MS;
  });
  const count = computed(() => waits.value.length);
  const subscriptions = [onEvents(() => refresher.request()), count.subscribe(() => refresher.request())];
  return {
    close(): void {
      refresher.stop();
      for (const unsubscribe of subscriptions) unsubscribe();
      waits.value = [];
    },
  };
}
