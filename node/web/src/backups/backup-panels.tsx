import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { write } from '../api/client';
import type { Backup, Vm } from '../api/types';
import { currentUser, may } from '../session/session';
import { href } from '../shell/router';
import { holm } from '../text/command';
import { durationInWords } from '../text/durations';
import { moment } from '../text/units';
import { Callout } from '../widgets/callout';
import { ConfirmPanel } from '../widgets/confirm-panel';
import { CheckField, TextField } from '../widgets/fields';
import { RepositoryField, useRepositories, writableNames } from './repository-state';

/** A node can need minutes to find something in a repository on a slow link. */
export const STORE_LIMIT_MS = 10 * 60_000;

/** Two repositories can hold the same backup. */
export function referenceOf({ repository, id }: Backup): string {
  return `${repository}:${id.slice(0, 12)}`;
}

/** The options with which a request names a backup. */
export function ofBackup(backup: Backup): { path: { backup: string }; project?: string } {
  return { path: { backup: referenceOf(backup) }, project: currentUser().project ?? undefined };
}

/** Without `vm`, it backs up all VMs and the cluster state. */
export function BackUpPanel({ vm }: { vm?: Vm }): VNode {
  const { data } = useRepositories();
  const names = writableNames(data ?? []);
  const [chosen, setChosen] = useState<string>();
  const repository = chosen ?? (names.length > 1 ? names[0] : undefined) ?? '';
  const isMissing = data !== undefined && names.length === 0;

  async function request(): Promise<undefined> {
    const body = { ...(vm ? { vms: [vm.id] } : { all: true }), repository: repository || undefined };
    await write('post', '/v1/backups', { project: vm?.project, body });
  }

  return (
    <ConfirmPanel
      action={`Back up ${vm?.name ?? 'all VMs'}`}
      isBlocked={isMissing}
      request={request}
      command={holm('backup create', vm ? [vm.name] : [], { all: !vm, repository, project: vm?.project })}
    >
      <p>A running guest may be paused briefly. This backup is kept until an administrator deletes it.</p>
      {isMissing && (
        <Callout tone="warn" text="The cluster has no repository to write to.">
          <p>
            <a href={href(['backups'])}>Set up backups</a>
          </p>
        </Callout>
      )}
      <RepositoryField names={names} value={repository} onChange={setChosen} />
      {!may('GET /v1/backup-repositories') && (
        <TextField label="Repository" value={repository} onChange={setChosen} placeholder="The only one" />
      )}
    </ConfirmPanel>
  );
}

export function DrillPanel({ backup }: { backup: Backup }): VNode {
  async function request(): Promise<undefined> {
    await write('post', '/v1/backups/{backup}/drill', ofBackup(backup));
  }
  return (
    <ConfirmPanel
      action="Start drill"
      command={holm('backup drill', [referenceOf(backup)], { project: currentUser().project })}
      request={request}
    >
      <p>
        Holm restores the backup of {moment(backup.taken_at)} to a temporary VM without a network, waits until it has
        booted, and deletes it. {backup.vm} is not affected.
      </p>
    </ConfirmPanel>
  );
}

export function InheritPanel({ backup, vm }: { backup: Backup; vm: Vm }): VNode {
  return (
    <ConfirmPanel
      action="Inherit backups"
      command={holm('backup inherit', [referenceOf(backup)], { vm: vm.name, project: vm.project })}
      notice={`${vm.name} has inherited the backups of the earlier VM.`}
      request={() =>
        write('post', '/v1/backups/{backup}/inherit', { ...ofBackup(backup), project: vm.project, body: { vm: vm.id } })
      }
    >
      <p>
        Do this only if {vm.name} has replaced the earlier VM on purpose. The backups of that VM then expire as usual,
        except for the last one of each disk.
      </p>
    </ConfirmPanel>
  );
}

/** Promises a grace period only if the page has read it. */
function graceText(graceS: number | undefined): string {
  if (graceS === undefined) return 'You may not be able to bring it back.';
  if (graceS === 0) return 'The repository has no grace period, so you cannot undo this.';
  return `You can bring it back for ${durationInWords(graceS)}, unless the store becomes full or an administrator prunes the repository.`;
}

export function DeleteBackupPanel({ backup }: { backup: Backup }): VNode {
  const [force, setForce] = useState(false);
  const graceS = useRepositories().data?.find(({ name }) => name === backup.repository)?.grace_s;
  return (
    <ConfirmPanel
      action="Delete backup"
      isDestructive
      command={holm('backup delete', [referenceOf(backup)], { force })}
      notice={`Deleted the backup of ${moment(backup.taken_at)}.`}
      request={() =>
        write('delete', '/v1/backups/{backup}', { ...ofBackup(backup), query: { force: force || undefined } })
      }
    >
      <Callout
        tone={graceS ? 'warn' : 'bad'}
        text={[
          `This deletes the backup of ${backup.vm} from ${moment(backup.taken_at)}.`,
          backup.last_of_disk &&
            'This is the last backup of a disk that was lost, replaced, detached or left out of backups.',
          graceText(graceS),
        ]}
      />
      <CheckField label="Even if it is the newest intact backup of this VM" value={force} onChange={setForce} />
    </ConfirmPanel>
  );
}
