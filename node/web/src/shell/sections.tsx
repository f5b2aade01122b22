import type { VNode } from 'preact';
import { CellsPage } from '../cells/cells-page';
import { WhatIfPage } from '../failures/what-if-page';
import { NodePage } from '../nodes/node-page';
import { NodesPage } from '../nodes/nodes-page';
import { OperationsPage } from '../operations/operations-page';
import { OverviewPage } from '../overview/overview-page';
import type { Guarded } from '../session/rights';
import { VmPage } from '../vm/vm-page';
import { VmsPage } from '../vms/vms-page';
import { VolumesPage } from '../volumes/volumes-page';
import type { IconName } from '../widgets/icon';
import { LazyPage } from './lazy-page';

/** An entry of the navigation, and the pages below its path. */
export interface Section {
  path: string;
  label: string;
  icon: IconName;
  group?: 'Resources' | 'Cluster';
  requires?: Guarded;
  page: (rest: string[]) => VNode;
}

export const SECTIONS: Section[] = [
  { path: '', label: 'Overview', icon: 'overview', page: () => <OverviewPage /> },
  {
    path: 'vms',
    label: 'VMs',
    icon: 'vm',
    group: 'Resources',
    page: ([vm, tab = '']) => (vm ? <VmPage key={vm} nameOrId={vm} tab={tab} /> : <VmsPage />),
  },
  {
    path: 'images',
    label: 'Images',
    icon: 'image',
    group: 'Resources',
    page: () => (
      <LazyPage key="images" title="Images" load={async () => (await import('../images/images-page')).ImagesPage} />
    ),
  },
  { path: 'volumes', label: 'Volumes', icon: 'volume', group: 'Resources', page: () => <VolumesPage /> },
  {
    path: 'networks',
    label: 'Networks',
    icon: 'network',
    group: 'Resources',
    page: () => (
      <LazyPage
        key="networks"
        title="Networks"
        load={async () => (await import('../networks/networks-page')).NetworksPage}
      />
    ),
  },
  {
    path: 'security-groups',
    label: 'Security groups',
    icon: 'shield',
    group: 'Resources',
    page: () => (
      <LazyPage
        key="security-groups"
        title="Security groups"
        load={async () => (await import('../security/groups-page')).SecurityGroupsPage}
      />
    ),
  },
  {
    path: 'trash',
    label: 'Trash',
    icon: 'trash',
    group: 'Resources',
    page: () => (
      <LazyPage key="trash" title="Trash" load={async () => (await import('../trash/trash-page')).TrashPage} />
    ),
  },
  {
    path: 'nodes',
    label: 'Nodes',
    icon: 'node',
    group: 'Cluster',
    requires: 'GET /v1/nodes',
    page: ([node]) => (node ? <NodePage key={node} name={node} /> : <NodesPage />),
  },
  {
    path: 'alerts',
    label: 'Alerts',
    icon: 'bell',
    group: 'Cluster',
    requires: 'GET /v1/alerts',
    page: () => (
      <LazyPage key="alerts" title="Alerts" load={async () => (await import('../alerts/alerts-page')).AlertsPage} />
    ),
  },
  {
    path: 'what-if',
    label: 'What if',
    icon: 'branch',
    group: 'Cluster',
    requires: 'GET /v1/what-if',
    page: () => <WhatIfPage />,
  },
  {
    path: 'cells',
    label: 'Cells',
    icon: 'cell',
    group: 'Cluster',
    requires: 'GET /v1/cells',
    page: () => <CellsPage />,
  },
  { path: 'operations', label: 'Operations', icon: 'activity', group: 'Cluster', page: () => <OperationsPage /> },
  {
    path: 'access',
    label: 'Access',
    icon: 'key',
    group: 'Cluster',
    page: () => (
      <LazyPage key="access" title="Access" load={async () => (await import('../access/access-page')).AccessPage} />
    ),
  },
];
