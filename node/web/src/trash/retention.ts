// What happens to deleted and replaced disks. The texts promise the trash only if the page has read that it is on.

import { read } from '../api/client';
import { useQuery } from '../live/query';
import { may } from '../session/session';
import { durationInWords } from '../text/durations';

/**
 * How long the trash keeps disks. 0 if it is off, or if the cluster has none yet. Undefined while that is unknown, which it
 * always is for a token that is limited to one project.
 */
export function useTrashMs(): number | undefined {
  const { data } = useQuery(may('GET /v1/policy') ? 'policy' : null, (signal) => read('/v1/policy', { signal }));
  return data && (data.trash_ms?.value ?? 0);
}

/** `data` is a noun such as `the present disks`. */
export function trashText(data: string, trashMs: number | undefined): string {
  if (trashMs === undefined) {
    return `If the trash is on, it keeps ${data} for a limited time. Otherwise you cannot undo this.`;
  }
  if (trashMs === 0) return `The trash is off, so Holm permanently deletes ${data}. You cannot undo it.`;
  return `The trash keeps ${data} for ${durationInWords(trashMs / 1000)}.`;
}

export function deletionText(subject: string, trashMs: number | undefined, isPurged: boolean): string {
  return isPurged
    ? `This permanently deletes ${subject}. You cannot undo it.`
    : `This deletes ${subject}. ${trashText('the data', trashMs)}`;
}

/** Adds the time that the response to a deletion reports. */
export function deletionNotice(text: string, trashMs: number | null | undefined): string {
  return trashMs ? `${text} The trash keeps the data for up to ${durationInWords(trashMs / 1000)}.` : text;
}
