import type { VNode } from 'preact';
import { bytes } from '../text/units';

export interface Transfer {
  verb: 'Downloaded' | 'Sent';
  doneBytes: number;
  totalBytes?: number | null;
}

export function TransferProgress({ verb, doneBytes, totalBytes }: Transfer): VNode {
  return (
    <div class="field">
      <progress aria-label={verb} value={totalBytes ? doneBytes : undefined} max={totalBytes ?? undefined} />
      <p class="help">
        {totalBytes && doneBytes >= totalBytes
          ? 'The node is checking and converting the file…'
          : `${verb} ${bytes(doneBytes)}${totalBytes ? ` of ${bytes(totalBytes)}` : ''}.`}
      </p>
    </div>
  );
}
