import './usb.css';
import type { VNode } from 'preact';
import { list, write } from '../api/client';
import type { UsbDevice, UsbEntry } from '../api/types';
import { useQuery } from '../live/query';
import { everyProject, may } from '../session/session';
import { href, panelHref, panelTarget, param } from '../shell/router';
import { holm } from '../text/command';
import { DeletePanel } from '../widgets/delete-panel';
import { CreateLink, Empty, Loaded, Page, Section } from '../widgets/page';
import { SearchedTable } from '../widgets/searched-table';
import { projectColumn, RowAction, Table } from '../widgets/table';
import { AssignPanel, RemoveUsbPanel, vmsFor } from './assign-panels';
import { NamePanel } from './name-panel';
import { socketOf } from './selector';
import { isExcused, UsbStatus } from './status';

/** Plugging in a device causes no event that every user receives. */
const REFRESH_MS = 3000;

interface Lists {
  entries: UsbEntry[];
  devices: UsbDevice[];
}

function mayAssign({ project }: UsbDevice): boolean {
  return may('PATCH /v1/vms/{vm}', { project });
}

/** A device chooses its texts. They must not change the direction or the width of the text around them. */
function DeviceText({ text }: { text?: string | null }): VNode {
  return <bdi class="lines">{text}</bdi>;
}

function vmLink({ project, vm }: UsbDevice | UsbEntry): VNode | undefined {
  if (!vm) return undefined;
  return (
    <a class="name" href={href(['vms', `${project}/${vm}`, 'hardware'])}>
      {vm}
    </a>
  );
}

function explanation({ state, reason }: UsbEntry): string | undefined {
  if (state === 'ambiguous') return 'Several devices of this node match the name.';
  return reason ? `Holm does not take it, because ${reason}.` : undefined;
}

function Entries({ entries, devices }: Lists): VNode {
  const isNeeded = ({ name, state, vm }: UsbEntry): boolean =>
    Boolean(vm) && !isExcused({ state, optional: devices.some((one) => one.name === name && one.optional) });
  if (entries.length === 0)
    return (
      <Empty icon="usb" title="No USB devices" text="Plug a device into a node, and give it a name and a project." />
    );
  return (
    <SearchedTable
      label="Devices of the nodes"
      rows={entries}
      rowKey={(entry) => `${socketOf(entry)} ${entry.name}`}
      searchText={({ node, port, usb_id, serial, product, name, vm }) =>
        [node, port, usb_id, serial, product, name, vm].join(' ')
      }
      columns={[
        { title: 'Node', cell: ({ node }) => node ?? <span class="muted">None</span> },
        {
          title: 'Port',
          cell: ({ port }) =>
            port?.split(', ').map((one) => (
              <p key={one} class="mono usb-port">
                {one}
              </p>
            )),
        },
        {
          title: 'Device',
          cell: ({ usb_id, product }) => (
            <>
              <DeviceText text={product} />
              <span class="mono">{usb_id}</span>
            </>
          ),
        },
        { title: 'Serial number', cell: ({ serial }) => <DeviceText text={serial} /> },
        { title: 'Name', cell: ({ name }) => name },
        { title: 'VM', cell: vmLink },
        {
          title: 'State',
          cell: (entry) => <UsbStatus state={entry.state} isNeeded={isNeeded(entry)} message={explanation(entry)} />,
        },
        may('POST /v1/usb-devices') && {
          title: '',
          cell: (entry) =>
            !entry.name && <RowAction verb="Name" name={socketOf(entry)} href={panelHref('name', socketOf(entry))} />,
        },
      ]}
    />
  );
}

function NamedDevices({ devices, canName }: { devices: UsbDevice[]; canName: boolean }): VNode {
  const action = (verb: string, { id, name }: UsbDevice): VNode => (
    <>
      <RowAction verb={verb} name={name} href={panelHref(verb.toLowerCase(), id)} />{' '}
    </>
  );
  return (
    <Table
      label="Named devices"
      rows={devices}
      rowKey={(device) => device.id}
      columns={[
        {
          title: 'Name',
          cell: ({ name, optional }) => (
            <>
              <span class="name">{name}</span> {optional && <span class="tag">optional</span>}
            </>
          ),
        },
        projectColumn(devices),
        {
          title: 'Matches',
          cell: ({ usb_id, serial, ports }) => (
            <div class="mono">
              {[usb_id, serial, ports.join(', ')].map((text) => text && <DeviceText key={text} text={text} />)}
            </div>
          ),
        },
        { title: 'Available on', cell: ({ nodes }) => nodes.join(', ') || <span class="muted">No node</span> },
        { title: 'VM', cell: vmLink },
        (canName || devices.some(mayAssign)) && {
          title: '',
          cell: (device) => (
            <>
              {mayAssign(device) && action(device.vm ? 'Unassign' : 'Assign', device)}
              {canName && action('Replace', device)}
              {canName && !device.vm && action('Delete', device)}
            </>
          ),
        },
      ]}
    />
  );
}

function Panels({ entries, devices }: Lists): VNode | undefined {
  const assigned = panelTarget('assign', devices);
  if (assigned && mayAssign(assigned)) return <AssignPanel key={assigned.id} device={assigned} />;
  const freed = panelTarget('unassign', devices);
  const holder = freed && mayAssign(freed) && vmsFor(freed).find(({ name }) => name === freed.vm);
  if (holder) return <RemoveUsbPanel vm={holder} name={freed.name} />;
  if (!may('POST /v1/usb-devices')) return undefined;
  const old = panelTarget('replace', devices);
  if (old || param('do') === 'name') return <NamePanel key={param('on')} entries={entries} old={old} />;
  const doomed = panelTarget('delete', devices);
  return (
    doomed && (
      <DeletePanel
        noun="USB device"
        name={doomed.name}
        cost="VMs can no longer get this device until you name it again."
        command={holm('usb delete', [doomed.name], { project: doomed.project })}
        request={() =>
          write('delete', '/v1/usb-devices/{device}', { path: { device: doomed.id }, project: doomed.project })
        }
      />
    )
  );
}

export function UsbPage(): VNode {
  const query = useQuery(
    'usb',
    (signal) =>
      Promise.all([
        list('/v1/usb', { project: everyProject().project, signal }),
        list('/v1/usb-devices', { ...everyProject(), signal }),
      ]),
    { refreshMs: () => REFRESH_MS },
  );
  const canName = may('POST /v1/usb-devices');
  return (
    <Page
      title="USB devices"
      summary="Printers, scanners and other devices of the nodes. A VM can get a device after an administrator has named it."
      actions={canName && <CreateLink href={panelHref('name')} label="Name device" />}
    >
      <Loaded query={query}>
        {([entries, devices]) => (
          <>
            <Section title="Devices of the nodes">
              <Entries entries={entries} devices={devices} />
            </Section>
            {devices.length > 0 && (
              <Section title="Named devices">
                <NamedDevices devices={devices} canName={canName} />
              </Section>
            )}
            <Panels entries={entries} devices={devices} />
          </>
        )}
      </Loaded>
    </Page>
  );
}
