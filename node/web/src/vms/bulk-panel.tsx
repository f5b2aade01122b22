import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { Vm } from '../api/types';
import { notify, notifyFailure } from '../shell/notices';
import { closePanel } from '../shell/router';
import { count, listed, number } from '../text/units';
import { PurgeField } from '../trash/purge-field';
import { deletionNotice, useTrashMs } from '../trash/retention';
import { Callout } from '../widgets/callout';
import { CheckField } from '../widgets/fields';
import { FormPanel } from '../widgets/panel';
import { mayDo } from './action-rights';
import {
  bulkCommand,
  deletionCost,
  hasRootDisk,
  POWER_ACTIONS,
  type PowerAction,
  request,
  requestAll,
  skipReason,
} from './bulk';
import { fullName } from './vm-state';

interface BulkPanelProps {
  action: PowerAction;
  vms: Vm[];
  onDone?: () => void;
}

function obstacle(action: PowerAction, vm: Vm): string | undefined {
  return mayDo(action, vm) ? skipReason(action, vm) : 'your rights do not include this action there';
}

function skippedLines(action: PowerAction, vms: Vm[]): string[] {
  const byReason = Map.groupBy(vms, (vm) => obstacle(action, vm));
  return [...byReason].flatMap(([reason, some]) => (reason ? `${listed(some.map(fullName))}: ${reason}.` : []));
}

export function BulkPanel({ action, vms: selected, onDone }: BulkPanelProps): VNode | null {
  // The user confirms exactly what is on the screen, so the list does not follow later changes.
  const [vms] = useState(selected);
  const [isForced, setForced] = useState(false);
  const [done, setDone] = useState<number>();
  // A selection does not survive a reload.
  useEffect(() => (vms.length === 0 ? closePanel() : undefined), []);
  if (vms.length === 0) return null;

  const { label, progressive } = POWER_ACTIONS[action];
  const targets = vms.filter((vm) => !obstacle(action, vm));
  const skipped = skippedLines(action, vms);
  const restarting = targets.filter((vm) => vm.starts_again).map(fullName);
  const subject = vms.length === 1 ? vms[0] && fullName(vms[0]) : count(targets.length, 'VM');

  async function submit(): Promise<undefined> {
    const url = location.href;
    const { accepted, failed, unsent, warnings, trashMs } = await requestAll(
      targets,
      (vm) => request(action, vm, isForced),
      setDone,
    );
    setDone(undefined);
    if (vms.length === 1 && failed[0]) throw failed[0].problem;
    if (accepted.length === vms.length) notify(deletionNotice(`${progressive} ${subject}.`, trashMs), warnings);
    else {
      notifyFailure(
        `${progressive} only ${number(accepted.length)} of ${count(vms.length, 'selected VM')}.`,
        ...skipped.map((line) => `Skipped ${line}`),
        ...failed.map(
          ({ vm, problem }) => `${fullName(vm)}: ${problem.message}${problem.hint ? ` (${problem.hint})` : ''}`,
        ),
        unsent.length > 0
          ? `No request was sent for ${listed(unsent.map(fullName))}, because the cluster is unavailable. Try again later.`
          : null,
        ...warnings,
      );
    }
    // The user may have closed the form and begun something else.
    if (location.href === url) onDone?.();
  }

  return (
    <FormPanel
      title={`${label} ${subject}?`}
      isConfirmation
      command={bulkCommand(action, targets.length > 0 ? targets : vms, isForced)}
      submitLabel={done === undefined ? `${label} ${subject}` : `${number(done)} of ${number(targets.length)} sent`}
      isDestructive={action === 'delete' || isForced}
      isBlocked={targets.length === 0}
      onSubmit={submit}
    >
      {vms.length > 1 && targets.length > 0 && <p class="strong">{listed(targets.map(fullName), 20)}</p>}
      {action === 'delete' && targets.length > 0 && <Deletion vms={targets} isPurged={isForced} onChange={setForced} />}
      {action === 'start' && <p>Each VM boots on its node.</p>}
      {action === 'stop' && restarting.length > 0 && (
        <Callout
          tone="info"
          text={`This also cancels the start that would follow the operation, shutdown or drain: ${listed(restarting)}.`}
        />
      )}
      {(action === 'stop' || action === 'reboot') && (
        <>
          <p>
            Holm asks the guest to shut down, and powers it off if it takes too long. Its services are unavailable until
            it has started again. Its disks are kept.
          </p>
          <CheckField
            label="Power off immediately"
            help="The guest loses any data that it has not yet written to its disks."
            value={isForced}
            onChange={setForced}
          />
        </>
      )}
      {skipped.length > 0 && (
        <Callout tone="warn" title={`${count(vms.length - targets.length, 'VM')} will be skipped`} text={skipped} />
      )}
    </FormPanel>
  );
}

interface DeletionProps {
  vms: Vm[];
  isPurged: boolean;
  onChange: (isPurged: boolean) => void;
}

function Deletion({ vms, isPurged, onChange }: DeletionProps): VNode {
  const trashMs = useTrashMs();
  const mayBeKept = vms.some((vm) => hasRootDisk(vm) && (trashMs !== 0 || vm.cell));
  return (
    <>
      <Callout tone="bad" text={deletionCost(vms, trashMs, isPurged)} />
      {vms.some((vm) => vm.last_backup_at) && <p>Existing backups are kept.</p>}
      {mayBeKept && <PurgeField value={isPurged} onChange={onChange} />}
    </>
  );
}
