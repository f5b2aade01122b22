import type { VNode } from 'preact';
import { OverviewPage } from '../overview/overview-page';
import { VmsPage } from '../vms/vms-page';
import type { IconName } from '../widgets/icon';
import { LazyPage } from './lazy-page';

/** An entry of the navigation, and the pages below its path. */
export interface Section {
  path: string;
  label: string;
  icon: IconName;
  group?: 'Resources' | 'Cluster';
  page: (rest: string[]) => VNode;
}

function lazy<M>(title: string, load: () => Promise<M>, render: (module: M) => VNode): VNode {
  return (
    <LazyPage key={title} title={title} load={load}>
      {render}
    </LazyPage>
  );
}

export const SECTIONS: Section[] = [
  { path: '', label: 'Overview', icon: 'overview', page: () => <OverviewPage /> },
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
        () => import('../cells/fleet-page'),
        ({ FleetPage }) => <FleetPage path={rest} />,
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
    group: 'Cluster',
    page: () =>
      lazy(
        'Projects',
        () => import('../projects/projects-page'),
        ({ ProjectsPage }) => <ProjectsPage />,
      ),
  },
  {
    path: 'access',
    label: 'Access',
    icon: 'key',
    group: 'Cluster',
    page: () =>
      lazy(
        'Access',
        () => import('../access/access-page'),
        ({ AccessPage }) => <AccessPage />,
      ),
  },
];
