// The buttons at the top of a VM's page, and the forms that they open.

import type { VNode } from 'preact';
import { write } from '../api/client';
import { asProblem } from '../api/problem';
import type { Vm } from '../api/types';
import { BackUpPanel } from '../backups/backup-panels';
import { AcceptLossPanel } from '../backups/lost-vms';
import { ScreenPanel } from '../screen/setting-panel';
import { notify, notifyProblem } from '../shell/notices';
import { href, navigate, panelHref, param } from '../shell/router';
import { mayDo } from '../vms/action-rights';
import { isPowerAction, request } from '../vms/bulk';
import { BulkPanel } from '../vms/bulk-panel';
import { EvacuatePanel } from '../vms/evacuate-panel';
import { allows, fullName } from '../vms/vm-state';
import { Menu } from '../widgets/menu';
import { ButtonLink } from '../widgets/page';
import { EjectPanel, RebuildPanel, RescuePanel, UnrescuePanel } from './boot-panels';
import { ClonePanel, ImagePanel } from './copy-panels';
import { EditPanel } from './edit-panel';
import { MigratePanel } from './migrate-panel';
import { ReadinessPanel } from './readiness-panel';
import { RecoveryPanel } from './recovery-panel';
import { ResizePanel } from './resize-panel';
import { SnapshotPanel } from './snapshot-panels';
import { MovePanel, PausePanel, RenamePanel, ResetStatePanel } from './state-panels';

interface Action {
  /** The name of the form. It is also the name in `allowed_actions`, unless there is `isOffered`. */
  name: string;
  label: string;
  Panel: (props: { vm: Vm }) => VNode;
  isOffered?: (vm: Vm) => boolean;
  isDestructive?: boolean;
}

const MORE: Action[] = [
  { name: 'pause', label: 'Pause', Panel: PausePanel },
  { name: 'resize', label: 'Resize', Panel: ResizePanel },
  { name: 'rename', label: 'Rename', Panel: RenamePanel },
  { name: 'set', label: 'Edit details', Panel: EditPanel },
  { name: 'recovery', label: 'Failures and restarts', Panel: RecoveryPanel, isOffered: (vm) => allows(vm, 'set') },
  { name: 'readiness', label: 'Readiness check', Panel: ReadinessPanel, isOffered: (vm) => allows(vm, 'set') },
  { name: 'screen', label: 'Screen setting', Panel: ScreenPanel, isOffered: (vm) => allows(vm, 'set') },
  { name: 'back-up', label: 'Back up now', Panel: BackUpPanel, isOffered: (vm) => !vm.cell && allows(vm, 'backup') },
  { name: 'snapshot', label: 'Take snapshot', Panel: SnapshotPanel },
  { name: 'clone', label: 'Clone', Panel: ClonePanel },
  { name: 'create-image', label: 'Create image', Panel: ImagePanel },
  { name: 'migrate', label: 'Migrate', Panel: MigratePanel },
  {
    name: 'move',
    label: 'Move to another cell',
    Panel: MovePanel,
    isOffered: (vm) => Boolean(vm.cell) && allows(vm, 'move'),
  },
  { name: 'eject', label: 'Eject ISO', Panel: EjectPanel, isOffered: (vm) => Boolean(vm.iso) },
  { name: 'rescue', label: 'Rescue', Panel: RescuePanel },
  { name: 'unrescue', label: 'End rescue', Panel: UnrescuePanel },
  {
    name: 'reset-state',
    label: 'Reset state',
    Panel: ResetStatePanel,
    isOffered: (vm) => Boolean(vm.task_state) && allows(vm, 'reset-state'),
  },
  {
    name: 'evacuate',
    label: 'Evacuate',
    Panel: ({ vm }) => <EvacuatePanel node={vm.node ?? 'its node'} vms={[vm]} />,
    isDestructive: true,
  },
  {
    name: 'accept-loss',
    label: 'Give up lost data',
    Panel: AcceptLossPanel,
    isOffered: (vm) => Boolean(vm.lost_disks ?? vm.fault?.next_actions?.some(({ form }) => form === 'accept-loss')),
    isDestructive: true,
  },
  { name: 'rebuild', label: 'Rebuild', Panel: RebuildPanel, isDestructive: true },
];

export function VmActions({ vm }: { vm: Vm }): VNode {
  const perform = (verb: string, progressive: string, sent: Promise<{ warnings?: string[] }>): Promise<void> =>
    sent.then(
      ({ warnings }) => notify(`${progressive} ${fullName(vm)}.`, warnings),
      (error) => notifyProblem(`Cannot ${verb} ${fullName(vm)}.`, asProblem(error)),
    );
  const resume = (): Promise<Vm> => write('post', '/v1/vms/{vm}/resume', { path: { vm: vm.id } });
  const offers = (name: string): boolean => mayDo(name, vm) && allows(vm, name);
  const offered = MORE.filter(({ name, isOffered }) => mayDo(name, vm) && (isOffered?.(vm) ?? allows(vm, name)));
  const items = offered.map(({ name, label, isDestructive }) => ({ label, href: panelHref(name), isDestructive }));
  return (
    <>
      {offers('start') && (
        <button type="button" class="button primary" onClick={() => perform('start', 'Starting', request('start', vm))}>
          Start
        </button>
      )}
      {offers('resume') && (
        <button type="button" class="button primary" onClick={() => perform('resume', 'Resuming', resume())}>
          Resume
        </button>
      )}
      {offers('stop') && <ButtonLink href={panelHref('stop')} label="Stop" />}
      {offers('reboot') && <ButtonLink href={panelHref('reboot')} label="Reboot" />}
      <Menu
        label="More"
        items={[...items, offers('delete') && { label: 'Delete', href: panelHref('delete'), isDestructive: true }]}
      />
    </>
  );
}

export function VmPanel({ vm }: { vm: Vm }): VNode | undefined {
  const panel = param('do');
  if (!mayDo(panel, vm)) return undefined;
  if (isPowerAction(panel)) {
    const onDone = panel === 'delete' ? (): void => navigate(href(['vms']), { replace: true }) : undefined;
    return <BulkPanel key={panel} action={panel} vms={[vm]} onDone={onDone} />;
  }
  const Panel = MORE.find(({ name }) => name === panel)?.Panel;
  return Panel && <Panel vm={vm} />;
}
