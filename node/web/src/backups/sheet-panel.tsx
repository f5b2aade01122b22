import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { asProblem, type Problem } from '../api/problem';
import type { BackupRepository } from '../api/types';
import { lastCluster } from '../live/members';
import { panelHref } from '../shell/router';
import { saveFile } from '../text/files';
import { Callout, ProblemCallout } from '../widgets/callout';
import { CommandText } from '../widgets/command-text';
import { ButtonLink } from '../widgets/page';
import { InfoPanel } from '../widgets/panel';
import { useLeaveWarning } from '../widgets/unfinished-work';
import { recoverySheet } from './recovery-sheet';
import { protectionWarning } from './repository-state';
import { confirmSheet, type IssuedSheet } from './sheet-forms';

interface SheetPanelProps {
  repository: BackupRepository;
  /** Known only in the page that issued the sheet. */
  issued?: IssuedSheet;
  offersSchedule: boolean;
}

/** Saving and printing do not confirm a sheet, because the user can cancel both. */
function Confirmation({ issued, onConfirmed }: { issued: IssuedSheet; onConfirmed: () => void }): VNode {
  const [step, setStep] = useState<'open' | 'busy' | 'done'>('open');
  const [problem, setProblem] = useState<Problem>();

  async function send(): Promise<void> {
    if (step === 'busy') return;
    setStep('busy');
    setProblem(undefined);
    try {
      await confirmSheet(issued.repository, issued.passphrase);
      setStep('done');
      onConfirmed();
    } catch (error) {
      setProblem(asProblem(error));
      setStep('open');
    }
  }

  return (
    <div class="stack" aria-live="polite">
      {step === 'done' ? (
        <Callout tone="good" text="You have confirmed this sheet, and its passphrase opens the repository." />
      ) : (
        <p>
          <button
            type="button"
            class="button"
            aria-disabled={step === 'busy'}
            aria-busy={step === 'busy'}
            onClick={send}
          >
            I have stored this sheet
          </button>
        </p>
      )}
      {problem && <ProblemCallout problem={problem} />}
    </div>
  );
}

export function SheetPanel({ repository, issued, offersSchedule }: SheetPanelProps): VNode {
  const passphrase = issued?.passphrase;
  const nodeProblems = issued?.repository.node_problems ?? [];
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
        <Callout tone="info" text="Holm does not store the passphrase, so this copy of the sheet does not contain it.">
          {!repository.read_only && (
            <p>
              <ButtonLink href={panelHref('new-sheet', repository.id)} label="New recovery sheet" />
            </p>
          )}
        </Callout>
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
      {issued && <Confirmation issued={issued} onConfirmed={() => setKept(true)} />}
      {nodeProblems.length > 0 && (
        <Callout
          tone="bad"
          title="The test did not pass on every node"
          text={[
            ...nodeProblems,
            'Fix the cause, and then choose "Test from all nodes" among the actions of the repository.',
          ]}
        />
      )}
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
