// The VMs that await their restore, and the restore of all of them.

import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { write } from '../api/client';
import type { Vm } from '../api/types';
import { may } from '../session/session';
import { href, panelHref } from '../shell/router';
import { holm } from '../text/command';
import { fullName, vmCommand } from '../vms/vm-state';
import { Callout } from '../widgets/callout';
import { ConfirmPanel } from '../widgets/confirm-panel';
import { CheckField, choicesOf, SelectField } from '../widgets/fields';

export function LostDisks({ vm }: { vm: Vm }): VNode | null {
  if (!vm.lost_disks) return null;
  const { backup, message } = vm.lost_disks;
  return (
    <Callout tone="bad" title="This VM awaits its restore" text={message}>
      {backup && !vm.cell && (
        <p>
          <a href={href(['vms', vm.id, 'backups'], { q: backup.slice(0, 12) })}>Show the backup with its data</a>
        </p>
      )}
      {may('POST /v1/vms/{vm}/accept-loss', vm) && (
        <p>
          <a href={panelHref('accept-loss')}>Give up the lost data</a>
        </p>
      )}
    </Callout>
  );
}

export function AcceptLossPanel({ vm }: { vm: Vm }): VNode {
  return (
    <ConfirmPanel
      action="Give up the lost data"
      isDestructive
      command={vmCommand('vm accept-loss', vm)}
      notice={`${fullName(vm)} can start without what it has lost.`}
      request={() => write('post', '/v1/vms/{vm}/accept-loss', { path: { vm: vm.id } })}
    >
      {vm.lost_disks ? (
        <p>Holm stops reporting the loss, and a restore of all lost VMs skips {fullName(vm)}. No backup is deleted.</p>
      ) : (
        <p>You can then start {fullName(vm)} without its missing parts, which may include its security groups.</p>
      )}
    </ConfirmPanel>
  );
}

export function RestoreSitePanel({ repositories }: { repositories: string[] }): VNode {
  const [repository, setRepository] = useState('');
  const [off, setOff] = useState(false);

  async function request(): Promise<undefined> {
    await write('post', '/v1/site-restores', { body: { repository: repository || undefined, off } });
  }

  return (
    <ConfirmPanel
      action="Restore all lost VMs"
      command={holm('backup restore', [], { all: true, repository, off })}
      request={request}
    >
      <p>
        Holm restores each VM that has lost its disks or is missing, from its newest intact backup. It replaces no disk,
        and continues if you close this page.
      </p>
      {repositories.length > 1 && (
        <SelectField
          label="Repository"
          value={repository}
          onChange={setRepository}
          choices={[['', 'All repositories'], ...choicesOf(repositories)]}
        />
      )}
      <CheckField label="Leave the VMs off" value={off} onChange={setOff} />
    </ConfirmPanel>
  );
}
