import type { VNode } from 'preact';
import { cellHref } from '../api/remote';
import type { Vm } from '../api/types';
import { may } from '../session/session';
import { panelHref, param } from '../shell/router';
import { AddUsbPanel, RemoveUsbPanel } from '../usb/assign-panels';
import { isExcused, UsbStatus } from '../usb/status';
import { allows } from '../vms/vm-state';
import { ButtonLink, Empty, Section } from '../widgets/page';
import { RowAction, Table } from '../widgets/table';
import { LimitsSection } from './limits-section';
import { SmbiosSection } from './smbios-section';

/** Only a cell can list its devices, so the form for its VM opens on the cell's page. */
function AddLink({ vm }: { vm: Vm }): VNode {
  if (!vm.cell) return <ButtonLink href={panelHref('add-usb')} label="Add USB device" />;
  return (
    <a class="button" href={`${cellHref(vm.cell)}vms/${vm.id}/hardware?do=add-usb`} target="_self">
      Add USB device
    </a>
  );
}

export function HardwareTab({ vm }: { vm: Vm }): VNode {
  // The top's summary of a cell's VM has no devices, limits or identity.
  if (vm.cell_up === false)
    return <Empty icon="usb" title="This VM is unreachable" text="Its cell does not respond." />;
  const canChange = may('PATCH /v1/vms/{vm}', vm) && allows(vm, 'set');
  const devices = vm.usb ?? [];
  const removed = canChange && param('do') === 'remove-usb' && devices.find(({ name }) => name === param('on'));
  return (
    <>
      <Section title="USB devices" actions={canChange && <AddLink vm={vm} />}>
        {devices.length === 0 ? (
          <Empty icon="usb" title="No USB devices" text="This VM can use a device of its node, such as a printer." />
        ) : (
          <Table
            label="USB devices"
            rows={devices}
            rowKey={(device) => device.name}
            columns={[
              {
                title: 'Name',
                cell: ({ name, optional }) => (
                  <>
                    <span class="name">{name}</span> {optional && <span class="tag">optional</span>}
                  </>
                ),
              },
              {
                title: 'State',
                cell: ({ state, optional, message }) => (
                  <UsbStatus state={state} isNeeded={!isExcused({ state, optional })} message={message} />
                ),
              },
              { title: 'Port', cell: ({ port }) => <span class="mono">{port}</span> },
              canChange && {
                title: '',
                cell: ({ name }) => <RowAction verb="Remove" name={name} href={panelHref('remove-usb', name)} />,
              },
            ]}
          />
        )}
      </Section>
      <LimitsSection vm={vm} canChange={canChange} />
      <SmbiosSection vm={vm} canChange={canChange} />
      {canChange && !vm.cell && param('do') === 'add-usb' && <AddUsbPanel vm={vm} />}
      {removed && <RemoveUsbPanel vm={vm} name={removed.name} />}
    </>
  );
}
