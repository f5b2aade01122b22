import type { VNode } from 'preact';
import { read } from '../api/client';
import type { SupportBundle } from '../api/types';
import { notify } from '../shell/notices';
import { holm } from '../text/command';
import { saveFile } from '../text/files';
import { ConfirmPanel } from '../widgets/confirm-panel';

export function saveBundle({ cluster, collected_at, files, missing }: SupportBundle): void {
  const parts = Object.entries({ missing: missing.join('\n'), ...files }).map(
    ([name, text]) => `===== ${name} =====\n${text}\n`,
  );
  const name = `holm-support-${cluster}-${collected_at.slice(0, 10)}.txt`;
  saveFile(name, new Blob(parts));
  notify(
    `Your browser saves ${name} among its downloads.`,
    missing.map((part) => `The bundle lacks ${part}.`),
  );
}

export function SupportBundlePanel(): VNode {
  async function request(): Promise<undefined> {
    saveBundle(await read('/v1/support-bundle', { limitMs: 5 * 60_000 }));
  }
  return (
    <ConfirmPanel action="Save support bundle" command={holm('support-bundle')} request={request}>
      <p>
        Holm collects the versions, checks, events and logs of all nodes into one file. It has no secrets, but it has
        names and addresses.
      </p>
    </ConfirmPanel>
  );
}
