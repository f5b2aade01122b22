import type { VNode } from 'preact';
import { read } from '../api/client';
import type { Vm } from '../api/types';
import { BackupsTab } from '../backups/vm-backups';
import { ConsoleTab } from '../console/console-tab';
import { useQuery } from '../live/query';
import { ScreenTab } from '../screen/screen-tab';
import { href } from '../shell/router';
import { UsageCharts } from '../usage/usage-charts';
import { fullName, isSimulated, needsRestart, statusOf } from '../vms/vm-state';
import { Badge, SimulatedBadge } from '../widgets/badge';
import { BACKUPS, IsInCell, NextActions, TRASH } from '../widgets/next-actions';
import { Empty, Loaded, Page, Tabs } from '../widgets/page';
import { PanelSubject } from '../widgets/panel';
import { DisksTab } from './disks-tab';
import { HardwareTab } from './hardware-tab';
import { HistoryTab } from './history-tab';
import { NetworkTab } from './network-tab';
import { PlacementTab } from './placement-tab';
import { SnapshotsTab } from './snapshots-tab';
import { SummaryTab } from './summary-tab';
import { VmActions, VmPanel } from './vm-actions';

const REFRESH_MS = 2000;

/** A top has events only for the summary of a cell's VM, and a node's report of a screen, a CD or a USB device causes none. */
function changesWithoutEvent({ cell, usb, run_screen: run }: Vm): boolean {
  return Boolean(cell || usb?.length || (run && (run.present === null || run.pending_cds.length > 0)));
}

const TABS: { path: string; label: string; View: (props: { vm: Vm }) => VNode }[] = [
  { path: '', label: 'Summary', View: SummaryTab },
  { path: 'console', label: 'Console', View: ConsoleTab },
  { path: 'screen', label: 'Screen', View: ScreenTab },
  { path: 'usage', label: 'Usage', View: ({ vm }) => <UsageCharts of="vm" id={vm.id} /> },
  { path: 'disks', label: 'Disks', View: DisksTab },
  { path: 'network', label: 'Network', View: NetworkTab },
  { path: 'hardware', label: 'Hardware', View: HardwareTab },
  { path: 'snapshots', label: 'Snapshots', View: SnapshotsTab },
  { path: 'backups', label: 'Backups', View: BackupsTab },
  { path: 'placement', label: 'Placement', View: PlacementTab },
  { path: 'history', label: 'History', View: HistoryTab },
];

export function VmPage({ nameOrId, tab }: { nameOrId: string; tab: string }): VNode {
  const query = useQuery(nameOrId, (signal) => read('/v1/vms/{vm}', { path: { vm: nameOrId }, signal }), {
    refreshMs: (vm) => (changesWithoutEvent(vm) ? REFRESH_MS : undefined),
  });
  const parent = { label: 'VMs', href: href(['vms']) };
  const vm = query.data;
  if (!vm) {
    return (
      <Page title="VM" parent={parent}>
        {query.problem?.code === 'not_found' ? (
          <Empty
            icon="search"
            title="This VM does not exist"
            text="It may have been deleted. To get it back, look in the trash or the backups."
            action={
              <>
                <NextActions actions={[TRASH, BACKUPS]} />
                <a class="button" href={parent.href}>
                  Show all VMs
                </a>
              </>
            }
          />
        ) : (
          <Loaded query={query}>{() => null}</Loaded>
        )}
      </Page>
    );
  }
  const View = TABS.find(({ path }) => path === tab)?.View ?? SummaryTab;
  const badges = (
    <>
      <Badge {...statusOf(vm)} />
      {isSimulated(vm) && <SimulatedBadge />}
      {needsRestart(vm) && <Badge label="restart needed" tone="warn" />}
    </>
  );
  return (
    <Page title={fullName(vm)} parent={parent} badges={badges} summary={vm.description} actions={<VmActions vm={vm} />}>
      <Tabs
        label="VM"
        tabs={TABS.map((one) => ({
          label: one.label,
          href: href(['vms', nameOrId, one.path].filter(Boolean)),
          isCurrent: one.View === View,
        }))}
      />
      <IsInCell.Provider value={Boolean(vm.cell)}>
        <PanelSubject.Provider value={fullName(vm) === vm.name ? undefined : fullName(vm)}>
          <Loaded query={query}>{() => <View vm={vm} />}</Loaded>
          <VmPanel vm={vm} />
        </PanelSubject.Provider>
      </IsInCell.Provider>
    </Page>
  );
}
