import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { list, write } from '../api/client';
import type { Backup, Vm } from '../api/types';
import { useQuery } from '../live/query';
import { homeProject, may } from '../session/session';
import { notify } from '../shell/notices';
import { href, navigate } from '../shell/router';
import { holm } from '../text/command';
import { moment } from '../text/units';
import { trashText, useTrashMs } from '../trash/retention';
import { vmCommand } from '../vms/vm-state';
import { Callout } from '../widgets/callout';
import { useDraft } from '../widgets/draft';
import { CheckField, NameField, SelectField } from '../widgets/fields';
import { FormPanel } from '../widgets/panel';
import { ProjectField } from '../widgets/project-field';
import { useLeaveWarning } from '../widgets/unfinished-work';
import { ofBackup, referenceOf } from './backup-panels';

/** The node first imports the VM's image from the backup, if the cluster lacks it. */
const LIMIT_MS = 60 * 60_000;

function choiceOf({ kind, owner }: NonNullable<Vm['disks']>[number]): [string, string] {
  if (kind === 'root') return ['root', 'Only the root disk'];
  return [owner === 'root' ? 'volume:root' : owner, `Only volume ${owner}`];
}

/** `name` is the name that the VM has now, or had last. */
export function RestoreBackupPanel({ backup, name: ownName, vm }: { backup: Backup; name: string; vm?: Vm }): VNode {
  const projects = useQuery(may('GET /v1/projects') ? 'projects' : null, (signal) =>
    list('/v1/projects', { signal }),
  ).data;
  const isProjectGone = projects?.every(({ name }) => name !== backup.project);
  const ownProject = vm?.project ?? (isProjectGone ? undefined : backup.project) ?? homeProject();
  const { values, bind } = useDraft({
    mode: (vm?.lost_disks?.has_new_disk === false ? 'replace' : 'new') as string,
    name: vm ? `${ownName.slice(0, 54)}-restored` : ownName,
    project: ownProject,
    disk: '',
    off: false,
    salvage: false,
  });
  const trashMs = useTrashMs();
  const [isSending, setSending] = useState(false);
  useLeaveWarning(isSending);
  const replaced = values.mode === 'replace' ? vm : undefined;
  const { name, project } = replaced ?? values;
  const mustStop = replaced?.power === 'on' && Boolean(replaced.node);
  const onlyDisk = replaced ? values.disk : '';

  async function submit(): Promise<undefined> {
    const url = location.href;
    const body = {
      name,
      replace_disk: Boolean(replaced),
      off: values.off,
      ...(mustStop && { stop: true }),
      ...(onlyDisk && { only_disks: [onlyDisk] }),
      ...(values.salvage && { salvage: true }),
      ...(project !== backup.project && { project }),
    };
    setSending(true);
    const operation = await write('post', '/v1/backups/{backup}/restore', {
      ...ofBackup(backup),
      project,
      body,
      limitMs: LIMIT_MS,
      retryLimitMs: LIMIT_MS,
      showsWarnings: true,
    }).finally(() => setSending(false));
    // The differences are reported now, because the restore continues after the page is closed.
    notify(`Restoring ${name}.`, operation.warnings);
    if (location.href === url) navigate(href(['vms', operation.target.id]));
  }

  const restore = holm('backup restore', [referenceOf(backup)], {
    name: name || 'NAME',
    'replace-disk': Boolean(replaced),
    'only-disk': onlyDisk,
    off: values.off,
    salvage: values.salvage,
    project,
  });
  return (
    <FormPanel
      title={`Restore ${ownName}`}
      command={replaced && mustStop ? `${vmCommand('vm stop', replaced)}\n${restore}` : restore}
      submitLabel={replaced ? 'Replace disks' : 'Restore'}
      isDestructive={Boolean(replaced)}
      status={
        isSending && (
          <p class="muted" role="status">
            Reading the repository…
          </p>
        )
      }
      onSubmit={submit}
    >
      <p>
        The data returns to its state of <strong>{moment(backup.taken_at)}</strong>.
      </p>
      {backup.damage && (
        <Callout
          tone="bad"
          title="This backup is damaged, so the restore may fail"
          text={[backup.damage, 'To get the data that is still readable, select the salvage option below.']}
        />
      )}
      {vm && (
        <SelectField
          label="Restore as"
          {...bind('mode')}
          choices={[
            ['new', `A new VM beside ${vm.name}`],
            ['replace', `${vm.name} itself, replacing its disks`],
          ]}
        />
      )}
      {replaced?.disks && replaced.disks.length > 1 && (
        <SelectField
          label="Disks to replace"
          {...bind('disk')}
          choices={[['', 'All disks in the backup'], ...replaced.disks.map(choiceOf)]}
          help="A volume that is left out of backups always keeps its data."
        />
      )}
      {replaced ? (
        <Callout
          tone="warn"
          text={[
            `${name} loses all changes ${onlyDisk ? 'to this disk ' : ''}since the backup.`,
            trashText('the present disks', trashMs),
            mustStop && 'Holm shuts the VM down first, and starts it again if the backup cannot be read.',
          ]}
        />
      ) : (
        <>
          <NameField {...bind('name')} />
          <ProjectField {...bind('project')} />
          <p class="muted">
            The VM gets its former settings. Holm names each one that it cannot restore, such as an address that is in
            use.
          </p>
        </>
      )}
      <CheckField
        label="Leave the VM off"
        {...bind('off')}
        help="Otherwise it starts if it was running at the time of the backup."
      />
      <CheckField
        label="Salvage damaged data"
        {...bind('salvage')}
        help="Holm writes zeros in place of unreadable data, lists the lost ranges, and does not start the VM."
      />
    </FormPanel>
  );
}
