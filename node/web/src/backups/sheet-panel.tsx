import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { BackupRepository } from '../api/types';
import { lastCluster } from '../live/members';
import { panelHref } from '../shell/router';
import { saveFile } from '../text/files';
import { Callout } from '../widgets/callout';
import { CommandText } from '../widgets/command-text';
import { InfoPanel } from '../widgets/panel';
import { useLeaveWarning } from '../widgets/unfinished-work';
import { recoverySheet } from './recovery-sheet';
import { protectionWarning } from './repository-state';

interface SheetPanelProps {
  repository: BackupRepository;
  /** Known only in the page that created the repository. */
  passphrase?: string;
  offersSchedule: boolean;
}

export function SheetPanel({ repository, passphrase, offersSchedule }: SheetPanelProps): VNode {
  const sheet = recoverySheet(repository, lastCluster.value?.name ?? '', passphrase);
  const warning = protectionWarning(repository);
  const [isKept, setKept] = useState(!passphrase);
  useLeaveWarning(!isKept);
  const keep = (action: () => void) => (): void => {
    action();
    setKept(true);
  };
  return (
    <InfoPanel
      title="Recovery sheet"
      closeQuestion={isKept ? undefined : 'You have not saved or printed the passphrase. Close the sheet anyway?'}
    >
      {passphrase ? (
        <Callout
          tone="warn"
          title="Print or save this sheet now"
          text="Without the passphrase, nobody can read the backups after the loss of the site. Holm cannot show it again after you leave this page."
        />
      ) : (
        <Callout
          tone="info"
          text="Holm does not store the passphrase. It is only on the sheet that was made together with the repository."
        />
      )}
      <div class="row">
        <button
          type="button"
          class="button primary"
          onClick={keep(() => saveFile(`holm-recovery-${repository.name}.txt`, new Blob([sheet])))}
        >
          Save as a file
        </button>
        <button type="button" class="button" onClick={keep(() => print())}>
          Print
        </button>
      </div>
      <pre class="sheet card padded">
        <span>
          <CommandText text={sheet} />
        </span>
      </pre>
      {warning && <Callout tone="warn" text={warning} />}
      {offersSchedule && isKept && (
        <p>
          <a class="button" href={panelHref('create-schedule')}>
            Next: schedule backups
          </a>
        </p>
      )}
    </InfoPanel>
  );
}
