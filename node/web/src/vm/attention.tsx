// The states of a VM that its user should know about or act on.

import type { VNode } from 'preact';
import type { Vm } from '../api/types';
import { LostDisks } from '../backups/lost-vms';
import { hasDrives } from '../screen/state';
import { may } from '../session/session';
import { href, panelHref } from '../shell/router';
import { isExcused } from '../usb/status';
import { mayDo } from '../vms/action-rights';
import { isUnreachable, isWaiting } from '../vms/vm-state';
import { Callout } from '../widgets/callout';

export function Attention({ vm }: { vm: Vm }): VNode {
  const why = (
    <p>
      <a href={href(['vms', vm.id, 'placement'])}>See the reason for each node</a>
    </p>
  );
  const action = (name: string, label: string): VNode | false =>
    mayDo(name, vm) && (
      <p>
        <a href={panelHref(name)}>{label}</a>
      </p>
    );
  const { pending, replication, cell_move } = vm;
  const usbFaults = (vm.usb ?? []).flatMap((device) => (!isExcused(device) && device.message) || []);
  return (
    <>
      <LostDisks vm={vm} />
      {vm.fault && !isWaiting(vm) && (
        <Callout
          tone="bad"
          title={vm.status === 'ERROR' ? 'This VM has failed' : 'This VM had a failure'}
          text={vm.fault.message}
          actions={vm.fault.next_actions}
        >
          {why}
        </Callout>
      )}
      {isWaiting(vm) && (
        <Callout tone="warn" title="No node can run this VM at present" text="Holm places it as soon as a node fits.">
          {why}
        </Callout>
      )}
      {isUnreachable(vm) && (
        <Callout
          tone="bad"
          title={`${vm.cell_up === false ? `Cell ${vm.cell}` : `Node ${vm.node}`} does not respond`}
          text="The VM may still be running. This page shows its last known state."
        >
          {!vm.cell && vm.node && may('GET /v1/nodes') && (
            <p>
              <a href={href(['nodes', vm.node])}>See what you can do about {vm.node}</a>
            </p>
          )}
        </Callout>
      )}
      {vm.run_screen?.message && <Callout tone="warn" text={vm.run_screen.message} />}
      {usbFaults.length > 0 && (
        <Callout tone="warn" title="This VM has a problem with a USB device" text={usbFaults}>
          <p>
            <a href={href(['vms', vm.id, 'hardware'])}>See its USB devices</a>
          </p>
        </Callout>
      )}
      {vm.iso && (
        <Callout
          tone="info"
          title={
            hasDrives(vm) ? `The ISO ${vm.iso.name} is in CD drive 1` : `This VM boots from the ISO ${vm.iso.name}`
          }
          text={
            hasDrives(vm)
              ? 'Use it on the Screen tab, and eject it when you have finished.'
              : 'Install the system on the Console tab, and then eject the ISO.'
          }
        >
          {action('eject', 'Eject the ISO')}
        </Callout>
      )}
      {vm.rescue && (
        <Callout
          tone="warn"
          title={`This VM runs a temporary system from ${vm.rescue.name}`}
          text="Its own root disk is the second disk of that system."
        >
          {action('unrescue', 'End the rescue')}
        </Callout>
      )}
      {cell_move && (
        <Callout
          tone={cell_move.under_way ? 'info' : 'bad'}
          title={cell_move.under_way ? `This VM is moving to ${cell_move.to}` : `The move to ${cell_move.to} failed`}
          text={cell_move.message}
        />
      )}
      {vm.move_changes?.length ? (
        <Callout tone="info" title="The move to this cell changed some settings" text={vm.move_changes} />
      ) : null}
      {vm.starts_again && (
        <Callout
          tone="info"
          title="This VM will start again"
          text="It is off only until a retry, or the end of an operation, a shutdown or a drain. To keep it off, choose Stop."
        />
      )}
      {pending && (
        <Callout
          tone="info"
          title={pending.needs_restart ? 'A change waits for the next reboot' : 'A change is being applied'}
          text={[`This changes the ${pending.changes.join(', and the ')}.`, pending.reason]}
        >
          {pending.needs_restart && action('reboot', 'Reboot now')}
        </Callout>
      )}
      {replication?.reason && (
        <Callout tone="warn" title="This VM would not survive the failure of a node" text={replication.reason}>
          <p>
            <a href={href(['vms', vm.id, 'disks'])}>See its copies</a>
          </p>
        </Callout>
      )}
      {vm.restore?.next_step && <Callout tone="warn" title="A restore is unfinished" text={vm.restore.next_step} />}
    </>
  );
}
