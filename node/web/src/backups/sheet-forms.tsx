// Issues and confirms recovery sheets.

import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { write } from '../api/client';
import { asProblem, Problem } from '../api/problem';
import type { BackupRepository } from '../api/types';
import { notify } from '../shell/notices';
import { navigate, panelHref } from '../shell/router';
import { holm } from '../text/command';
import { Callout } from '../widgets/callout';
import { CheckField, TextField } from '../widgets/fields';
import { FormPanel } from '../widgets/panel';
import { newPassphrase } from './recovery-sheet';
import { WRITE_LIMITS } from './repository-state';

/** A sheet that this page has made. Its passphrase is lost with the page. */
export interface IssuedSheet {
  repository: BackupRepository;
  passphrase: string;
}

/** The passphrase must reach the user even if the form at `formUrl` was closed meanwhile. */
export function showSheet({ repository, passphrase }: IssuedSheet, formUrl: string, notice: string): void {
  if (location.href === formUrl) navigate(panelHref('sheet', repository.id), { replace: true });
  else
    notify(notice, [
      `Its passphrase is \`${passphrase}\`. Write it down now, because Holm cannot show it again.`,
      ...(repository.node_problems ?? []),
    ]);
}

export function confirmSheet({ id }: BackupRepository, passphrase: string): Promise<BackupRepository> {
  return write('patch', '/v1/backup-repositories/{repository}', {
    path: { repository: id },
    body: { passphrase },
    ...WRITE_LIMITS,
  });
}

interface NewSheetPanelProps {
  repository: BackupRepository;
  onIssued: (sheet: IssuedSheet) => void;
}

export function NewSheetPanel({ repository: { id, name }, onIssued }: NewSheetPanelProps): VNode {
  const [passphrase] = useState(newPassphrase);
  const [revokes, setRevokes] = useState(false);

  async function submit(): Promise<undefined> {
    const url = location.href;
    const repository = await write('post', '/v1/backup-repositories/{repository}/recovery-sheet', {
      path: { repository: id },
      body: { passphrase, revoke_earlier: revokes || undefined },
      ...WRITE_LIMITS,
    }).catch((error) => {
      const { code, message, hint, isOutcomeUnknown } = asProblem(error);
      // A revocation that fails halfway can leave this as the only valid passphrase.
      if (!isOutcomeUnknown && !revokes) throw error;
      const advice = `If the sheet was issued, its passphrase is \`${passphrase}\`. Write it down, and keep the earlier sheets too.`;
      throw new Problem(code, message, hint ? `${hint.replace(/\.$/, '')}. ${advice}` : advice);
    });
    onIssued({ repository, passphrase });
    showSheet({ repository, passphrase }, url, `Issued a new recovery sheet for ${name}.`);
  }

  return (
    <FormPanel
      title={`New recovery sheet for ${name}`}
      command={holm('backup repository sheet', [name], { 'revoke-earlier': revokes })}
      submitLabel="Issue sheet"
      isDestructive={revokes}
      onSubmit={submit}
    >
      <p>
        Holm generates a new passphrase, and shows it in the next step. It opens all backups in this repository,
        including the existing ones.
      </p>
      <CheckField
        label="Revoke the earlier sheets"
        value={revokes}
        onChange={setRevokes}
        help="Otherwise they stay valid."
      />
      {revokes && (
        <Callout
          tone="bad"
          text={`The earlier passphrases stop working at once. Write down the new one before you continue: \`${passphrase}\``}
        />
      )}
    </FormPanel>
  );
}

export function ConfirmSheetPanel({ repository }: { repository: BackupRepository }): VNode {
  const { id, name, read_only } = repository;
  const [passphrase, setPassphrase] = useState('');

  async function submit(): Promise<undefined> {
    const { warnings } = await confirmSheet(repository, passphrase.trim());
    notify(`The passphrase opens repository ${name}.`, warnings);
  }

  return (
    <FormPanel
      title={`Confirm the recovery sheet of ${name}`}
      command={holm('backup repository set', [name], { 'test-passphrase': true })}
      submitLabel="Confirm sheet"
      onSubmit={submit}
    >
      <TextField
        label="Passphrase"
        type="password"
        required
        isFirst
        value={passphrase}
        onChange={setPassphrase}
        help="Type it from your recovery sheet. Holm checks that it opens the repository."
      />
      {!read_only && (
        <p>
          If you do not have the sheet,{' '}
          <a class="inline" href={panelHref('new-sheet', id)}>
            issue a new one
          </a>
          .
        </p>
      )}
    </FormPanel>
  );
}
