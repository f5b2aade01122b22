import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { list, read, write } from '../api/client';
import { asProblem, Problem } from '../api/problem';
import { pause } from '../api/transport';
import type { Backup, Operation, Vm } from '../api/types';
import { useQuery } from '../live/query';
import { follow } from '../operations/follow';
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
/** Longer than the time that Holm gives any guest to shut down. */
const STOP_LIMIT_MS = 6 * 60_000;
/** The refusals for a running VM, and for a paused or starting one. */
const NEEDS_STOP: (string | undefined)[] = ['restore_needs_vm_off', 'action_not_allowed'];

async function shutDown({ id, name }: Vm): Promise<void> {
  const deadline = performance.now() + STOP_LIMIT_MS;
  let vm = await write('post', '/v1/vms/{vm}/stop', { path: { vm: id }, body: {} });
  while (vm.task_state) {
    if (performance.now() > deadline)
      throw new Problem('in_page', `${name} has not stopped yet, so its disks were not replaced.`, 'Check its node.');
    await pause(500);
    vm = await read('/v1/vms/{vm}', { path: { vm: id } });
  }
}

/** `name` is the name that the VM has now, or had last. */
export function RestoreBackupPanel({ backup, name: ownName, vm }: { backup: Backup; name: string; vm?: Vm }): VNode {
  const projects = useQuery(may('GET /v1/projects') ? 'projects' : null, (signal) =>
    list('/v1/projects', { signal }),
  ).data;
  const ownProject = vm?.project ?? projects?.find(({ name }) => name === backup.project)?.name ?? homeProject();
  const { values, bind } = useDraft({
    mode: 'new',
    name: vm ? `${ownName.slice(0, 54)}-restored` : ownName,
    project: ownProject,
    off: false,
    salvage: false,
  });
  const trashMs = useTrashMs();
  const [step, setStep] = useState<string>();
  useLeaveWarning(step !== undefined);
  const replaced = values.mode === 'replace' ? vm : undefined;
  const { name, project } = replaced ?? values;
  const mustStop = replaced?.power === 'on';

  function begin(): Promise<Operation> {
    setStep('Reading the repository…');
    const body = { name, replace_disk: Boolean(replaced), off: values.off, ...(values.salvage && { salvage: true }) };
    return write('post', '/v1/backups/{backup}/restore', {
      ...ofBackup(backup),
      project,
      body,
      limitMs: LIMIT_MS,
      retryLimitMs: LIMIT_MS,
    });
  }

  async function submit(): Promise<undefined> {
    const url = location.href;
    let hasStopped = false;
    try {
      const operation = await begin().catch(async (error) => {
        // This refusal comes after the others, so the VM is not stopped for a restore that is impossible.
        if (!replaced || !mustStop || !NEEDS_STOP.includes(asProblem(error).messageCode)) throw error;
        setStep(`Shutting down ${name}…`);
        await shutDown(replaced);
        hasStopped = true;
        return begin();
      });
      // The differences are reported now, because the restore continues after the page is closed.
      notify(`Restoring ${name}.`, operation.warnings);
      follow({ ...operation, warnings: [] });
      if (location.href === url) navigate(href(['vms', operation.target.id]));
    } catch (error) {
      const { code, message, hint } = asProblem(error);
      throw hasStopped
        ? new Problem(code, message, `${hint ? `${hint}. ` : ''}${name} was shut down, and is still off.`)
        : error;
    } finally {
      setStep(undefined);
    }
  }

  const restore = holm('backup restore', [referenceOf(backup)], {
    name: name || 'NAME',
    'replace-disk': Boolean(replaced),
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
        step && (
          <p class="muted" role="status">
            {step}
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
      {replaced ? (
        <Callout
          tone="warn"
          text={[
            `${name} loses all changes since the backup.`,
            trashText('the present disks', trashMs),
            mustStop && 'Holm shuts the VM down first.',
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
