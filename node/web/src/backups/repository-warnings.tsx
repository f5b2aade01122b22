import type { VNode } from 'preact';
import type { BackupRepository } from '../api/types';
import { may } from '../session/session';
import { panelHref } from '../shell/router';
import { count } from '../text/units';
import { Callout } from '../widgets/callout';
import { ButtonLink } from '../widgets/page';

/** Warnings block no backups, so they are easy to overlook. They belong at the top of the page. */
export function RepositoryWarnings({ repository }: { repository: BackupRepository }): VNode | null {
  const { id, name, read_only, sheet_confirmed, unlisted_backups = 0, warnings = [] } = repository;
  if (warnings.length === 0) return null;
  return (
    <Callout tone="warn" title={`Repository ${name} needs attention`} text={warnings}>
      {may('POST /v1/backup-repositories') && (
        <p class="row">
          {!sheet_confirmed && <ButtonLink href={panelHref('confirm-sheet', id)} label="Confirm recovery sheet" />}
          {!sheet_confirmed && !read_only && (
            <ButtonLink href={panelHref('new-sheet', id)} label="New recovery sheet" />
          )}
          {unlisted_backups > 0 && (
            <ButtonLink href={panelHref('scan', id)} label={`Scan ${count(unlisted_backups, 'unlisted backup')}`} />
          )}
        </p>
      )}
    </Callout>
  );
}
