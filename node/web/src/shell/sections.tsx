import type { VNode } from 'preact';
import type { Problem } from '../api/problem';
import { useVmListHold } from '../live/vm-store';
import { OverviewPage } from '../overview/overview-page';
import { isLimitedToCells, mayOpen } from '../session/session';
import { VmsPage } from '../vms/vms-page';
import type { IconName } from '../widgets/icon';
import { Loaded } from '../widgets/page';
import { LazyPage, useModule } from './lazy-page';
import { param } from './router';
import { beginsWithFleet, isTop } from './site';

/** An entry of the navigation, and the pages below its path. */
export interface Section {
  path: string;
  label: string;
  icon: IconName;
  group?: 'Resources' | 'Cluster' | 'Administration';
  page: (rest: string[]) => VNode;
}

function lazy<M>(title: string, load: () => Promise<M>, render: (module: M) => VNode): VNode {
  return (
    <LazyPage key={title} title={title} load={load}>
      {render}
    </LazyPage>
  );
}

function Waiting({ problem }: { problem?: Problem }): VNode {
  useVmListHold(!problem);
  return (
    <div class="page">
      <Loaded query={{ problem }}>{() => null}</Loaded>
    </div>
  );
}

function Fleet(): VNode {
  const { data: module, problem } = useModule(() => import('../fleet/fleet-view'));
  return module ? <module.FleetView /> : <Waiting problem={problem} />;
}

function Home(): VNode {
  if (isTop.value === undefined) return <Waiting />;
  // Up to 0.6.0, the risks of a top's VMs were at this address.
  const isAboutRisks = param('do') === 'risk' || param('risks');
  return beginsWithFleet() && !isAboutRisks ? <Fleet /> : <OverviewPage />;
}

/** The entries that the user sees. Without a fleet, the overview is the first page. */
export function navigation(): Section[] {
  // A user who is limited to cells chooses one of them there.
  const isOffered = (path: string): boolean => mayOpen(path) || (path === 'backups' && isLimitedToCells());
  const offered = SECTIONS.filter(({ path }) => isOffered(path));
  if (!beginsWithFleet()) return offered.filter(({ path }) => path !== 'overview');
  return offered.map((section) => (section.path ? section : { ...section, label: 'Fleet', icon: 'map' }));
}

export const SECTIONS: Section[] = [
  { path: '', label: 'Overview', icon: 'overview', page: () => <Home /> },
  {
    path: 'vms',
    label: 'VMs',
    icon: 'vm',
    group: 'Resources',
    page: ([vm, tab = '']) =>
      vm ? (
        lazy(
          'VM',
          () => import('../vm/vm-page'),
          ({ VmPage }) => <VmPage nameOrId={vm} tab={tab} />,
        )
      ) : (
        <VmsPage />
      ),
  },
  {
    path: 'images',
    label: 'Images',
    icon: 'image',
    group: 'Resources',
    page: () =>
      lazy(
        'Images',
        () => import('../images/images-page'),
        ({ ImagesPage }) => <ImagesPage />,
      ),
  },
  {
    path: 'volumes',
    label: 'Volumes',
    icon: 'volume',
    group: 'Resources',
    page: () =>
      lazy(
        'Volumes',
        () => import('../volumes/volumes-page'),
        ({ VolumesPage }) => <VolumesPage />,
      ),
  },
  {
    path: 'networks',
    label: 'Networks',
    icon: 'network',
    group: 'Resources',
    page: () =>
      lazy(
        'Networks',
        () => import('../networks/networks-page'),
        ({ NetworksPage }) => <NetworksPage />,
      ),
  },
  {
    path: 'security-groups',
    label: 'Security groups',
    icon: 'shield',
    group: 'Resources',
    page: () =>
      lazy(
        'Security groups',
        () => import('../security/groups-page'),
        ({ SecurityGroupsPage }) => <SecurityGroupsPage />,
      ),
  },
  {
    path: 'flavors',
    label: 'Flavors',
    icon: 'sizes',
    group: 'Resources',
    page: () =>
      lazy(
        'Flavors',
        () => import('../flavors/flavors-page'),
        ({ FlavorsPage }) => <FlavorsPage />,
      ),
  },
  {
    path: 'usb',
    label: 'USB devices',
    icon: 'usb',
    group: 'Resources',
    page: () =>
      lazy(
        'USB devices',
        () => import('../usb/usb-page'),
        ({ UsbPage }) => <UsbPage />,
      ),
  },
  {
    path: 'backups',
    label: 'Backups',
    icon: 'archive',
    group: 'Resources',
    page: (rest) =>
      lazy(
        'Backups',
        () => import('../backups/backups-page'),
        ({ BackupsPage }) => <BackupsPage path={rest} />,
      ),
  },
  {
    path: 'trash',
    label: 'Trash',
    icon: 'trash',
    group: 'Resources',
    page: () =>
      lazy(
        'Trash',
        () => import('../trash/trash-page'),
        ({ TrashPage }) => <TrashPage />,
      ),
  },
  { path: 'overview', label: 'Overview', icon: 'overview', group: 'Cluster', page: () => <OverviewPage /> },
  {
    path: 'nodes',
    label: 'Nodes',
    icon: 'node',
    group: 'Cluster',
    page: ([node]) =>
      node
        ? lazy(
            'Node',
            () => import('../nodes/node-page'),
            ({ NodePage }) => <NodePage name={node} />,
          )
        : lazy(
            'Nodes',
            () => import('../nodes/nodes-page'),
            ({ NodesPage }) => <NodesPage />,
          ),
  },
  {
    path: 'alerts',
    label: 'Alerts',
    icon: 'bell',
    group: 'Cluster',
    page: () =>
      lazy(
        'Alerts',
        () => import('../alerts/alerts-page'),
        ({ AlertsPage }) => <AlertsPage />,
      ),
  },
  {
    path: 'what-if',
    label: 'What if',
    icon: 'branch',
    group: 'Cluster',
    page: () =>
      lazy(
        'What if',
        () => import('../failures/what-if-page'),
        ({ WhatIfPage }) => <WhatIfPage />,
      ),
  },
  {
    path: 'cells',
    label: 'Cells',
    icon: 'cell',
    group: 'Cluster',
    page: (rest) =>
      lazy(
        'Cells',
        () => import('../cells/cells-page'),
        ({ CellsPage }) => <CellsPage path={rest} />,
      ),
  },
  {
    path: 'operations',
    label: 'Operations',
    icon: 'activity',
    group: 'Cluster',
    page: () =>
      lazy(
        'Operations',
        () => import('../operations/operations-page'),
        ({ OperationsPage }) => <OperationsPage />,
      ),
  },
  {
    path: 'projects',
    label: 'Projects',
    icon: 'folder',
    group: 'Administration',
    page: () =>
      lazy(
        'Projects',
        () => import('../projects/projects-page'),
        ({ ProjectsPage }) => <ProjectsPage />,
      ),
  },
  {
    path: 'people',
    label: 'People',
    icon: 'person',
    group: 'Administration',
    page: () =>
      lazy(
        'People',
        () => import('../access/access-page'),
        ({ PeoplePage }) => <PeoplePage />,
      ),
  },
  {
    path: 'sign-on',
    label: 'Sign-on',
    icon: 'lock',
    group: 'Administration',
    page: () =>
      lazy(
        'Sign-on',
        () => import('../access/access-page'),
        ({ SignOnPage }) => <SignOnPage />,
      ),
  },
  {
    path: 'access',
    label: 'Access',
    icon: 'key',
    group: 'Administration',
    page: () =>
      lazy(
        'Access',
        () => import('../access/access-page'),
        ({ AccessPage }) => <AccessPage />,
      ),
  },
  {
    path: 'audit',
    label: 'Audit log',
    icon: 'list',
    group: 'Administration',
    page: () =>
      lazy(
        'Audit log',
        () => import('../access/audit-page'),
        ({ AuditPage }) => <AuditPage />,
      ),
  },
];
