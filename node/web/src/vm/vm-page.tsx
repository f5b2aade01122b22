import type { VNode } from 'preact';
import { read } from '../api/client';
import { asProblem } from '../api/problem';
import type { Vm } from '../api/types';
import { ConsoleTab } from '../console/console-tab';
import { useQuery } from '../live/query';
import { may } from '../session/session';
import { notify, notifyProblem } from '../shell/notices';
import { href, navigate, panelHref, param } from '../shell/router';
import { UsageCharts } from '../usage/usage-charts';
import { isPowerAction, request } from '../vms/bulk';
import { BulkPanel } from '../vms/bulk-panel';
import { allows, isSimulated, statusOf } from '../vms/vm-state';
import { Badge, SimulatedBadge } from '../widgets/badge';
import { Menu } from '../widgets/menu';
import { Empty, Loaded, Page, Tabs } from '../widgets/page';
import { DisksTab } from './disks-tab';
import { EditPanel } from './edit-panel';
import { HistoryTab } from './history-tab';
import { MigratePanel } from './migrate-panel';
import { NetworkTab } from './network-tab';
import { PlacementTab } from './placement-tab';
import { ResizePanel } from './resize-panel';
import { SnapshotPanel } from './snapshot-panels';
import { SnapshotsTab } from './snapshots-tab';
import { SummaryTab } from './summary-tab';

const TABS: { path: string; label: string; View: (props: { vm: Vm }) => VNode }[] = [
  { path: '', label: 'Summary', View: SummaryTab },
  { path: 'console', label: 'Console', View: ConsoleTab },
  { path: 'usage', label: 'Usage', View: ({ vm }) => <UsageCharts of="vm" id={vm.id} /> },
  { path: 'disks', label: 'Disks', View: DisksTab },
  { path: 'network', label: 'Network', View: NetworkTab },
  { path: 'snapshots', label: 'Snapshots', View: SnapshotsTab },
  { path: 'placement', label: 'Placement', View: PlacementTab },
  { path: 'history', label: 'History', View: HistoryTab },
];

/** The actions behind the "More" button, by their names in `allowed_actions`. */
const MORE = { resize: 'Resize', snapshot: 'Take snapshot', migrate: 'Migrate', set: 'Edit details', delete: 'Delete' };

export function VmPage({ nameOrId, tab }: { nameOrId: string; tab: string }): VNode {
  const query = useQuery(nameOrId, (signal) => read('/v1/vms/{vm}', { path: { vm: nameOrId }, signal }));
  const parent = { label: 'VMs', href: href(['vms']) };
  const vm = query.data;
  if (!vm) {
    return (
      <Page title="VM" parent={parent}>
        {query.problem?.code === 'not_found' ? (
          <Empty
            icon="search"
            title="This VM does not exist"
            text="It may have been deleted."
            action={
              <a class="button" href={parent.href}>
                Show all VMs
              </a>
            }
          />
        ) : (
          <Loaded query={query}>{() => null}</Loaded>
        )}
      </Page>
    );
  }
  const canChange = may('PATCH /v1/vms/{vm}');
  const View = TABS.find(({ path }) => path === tab)?.View ?? SummaryTab;
  const badges = (
    <>
      <Badge {...statusOf(vm)} />
      {isSimulated(vm) && <SimulatedBadge />}
    </>
  );
  return (
    <Page
      title={vm.name}
      parent={parent}
      badges={badges}
      summary={vm.description}
      actions={canChange && <Actions vm={vm} />}
    >
      <Tabs
        label="VM"
        tabs={TABS.map((one) => ({
          label: one.label,
          href: href(['vms', nameOrId, one.path].filter(Boolean)),
          isCurrent: one.View === View,
        }))}
      />
      <Loaded query={query}>{() => <View vm={vm} />}</Loaded>
      {canChange && <OpenPanel vm={vm} />}
    </Page>
  );
}

function Actions({ vm }: { vm: Vm }): VNode {
  const start = (): Promise<void> =>
    request('start', vm).then(
      ({ warnings }) => notify(`Starting ${vm.name}.`, warnings),
      (error) => notifyProblem(`Cannot start ${vm.name}.`, asProblem(error)),
    );
  const items = Object.entries(MORE)
    .filter(([action]) => allows(vm, action))
    .map(([action, label]) => ({ label, href: panelHref(action), isDestructive: action === 'delete' }));
  return (
    <>
      {allows(vm, 'start') && (
        <button type="button" class="button primary" onClick={start}>
          Start
        </button>
      )}
      {allows(vm, 'stop') && (
        <a class="button" href={panelHref('stop')}>
          Stop
        </a>
      )}
      {allows(vm, 'reboot') && (
        <a class="button" href={panelHref('reboot')}>
          Reboot
        </a>
      )}
      <Menu label="More" items={items} />
    </>
  );
}

function OpenPanel({ vm }: { vm: Vm }): VNode | null {
  const panel = param('do');
  if (isPowerAction(panel)) {
    const onDone = panel === 'delete' ? (): void => navigate(href(['vms']), { replace: true }) : undefined;
    return <BulkPanel key={panel} action={panel} vms={[vm]} onDone={onDone} />;
  }
  if (panel === 'resize') return <ResizePanel vm={vm} />;
  if (panel === 'snapshot') return <SnapshotPanel vm={vm} />;
  if (panel === 'migrate') return <MigratePanel vm={vm} />;
  if (panel === 'set') return <EditPanel vm={vm} />;
  return null;
}
