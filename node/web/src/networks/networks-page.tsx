import type { VNode } from 'preact';
import { list, write } from '../api/client';
import { useQuery } from '../live/query';
import { everyProject, isAdministrator, may, ownsProject } from '../session/session';
import { panelHref, panelTarget, param } from '../shell/router';
import { holm } from '../text/command';
import { number } from '../text/units';
import { DeletePanel } from '../widgets/delete-panel';
import { CreateLink, Empty, Loaded, Page } from '../widgets/page';
import { projectColumn, RowAction, Table } from '../widgets/table';
import { CreateNetworkPanel } from './create-panel';
import { ExplainPanel } from './explain-panel';
import { ChangeLanPanel } from './lan-panel';
import { NetworkSettingsPanel } from './settings-panel';

export function NetworksPage(): VNode {
  const query = useQuery('networks', (signal) => list('/v1/networks', { ...everyProject(), signal }));
  const canChange = may('POST /v1/networks');
  const doomed = canChange && panelTarget('delete', query.data);
  const edited = canChange && panelTarget('edit', query.data);
  const canChangeLan = canChange && isAdministrator();
  const changedLan = canChangeLan && panelTarget('lan', query.data);
  return (
    <Page
      title="Networks"
      summary="Private networks for VMs, and connections to your LAN"
      actions={
        <>
          <a class="button" href={panelHref('explain')}>
            Check a connection
          </a>
          {canChange && <CreateLink href={panelHref('create')} label="Create network" />}
        </>
      }
    >
      <Loaded query={query}>
        {(networks) =>
          networks.length === 0 ? (
            <Empty icon="network" title="No networks" text="VMs need a network to reach each other and the internet." />
          ) : (
            <Table
              label="Networks"
              rows={networks}
              rowKey={(network) => network.id}
              columns={[
                { title: 'Name', cell: (network) => <span class="name">{network.name}</span> },
                projectColumn(networks),
                {
                  title: 'Kind',
                  cell: ({ kind, device, vlan }) =>
                    kind === 'nat' ? 'Private, with NAT' : `LAN on ${device}${vlan ? `, VLAN ${vlan}` : ''}`,
                },
                {
                  title: 'Subnet',
                  cell: ({ subnet, subnet6 }) => (
                    <span class="mono">{[subnet, subnet6].filter(Boolean).join(', ')}</span>
                  ),
                },
                { title: 'Gateway', cell: (network) => <span class="mono">{network.gateway}</span> },
                { title: 'Domain', cell: (network) => network.domain },
                { title: 'Encrypted', cell: (network) => (network.encrypted ? 'Yes' : 'No') },
                { title: 'Isolated', cell: (network) => (network.isolated ? 'Yes' : 'No') },
                { title: 'VMs', cell: (network) => number(network.vm_count) },
                canChange && {
                  title: '',
                  cell: ({ id, name, project, kind, subnet, vm_count }) =>
                    ownsProject(project) && (
                      <>
                        {subnet && <RowAction verb="Edit" name={name} href={panelHref('edit', id)} />}{' '}
                        {canChangeLan && kind === 'bridge' && (
                          <RowAction verb="Change LAN" name={name} href={panelHref('lan', id)} />
                        )}{' '}
                        {vm_count === 0 && <RowAction verb="Delete" name={name} href={panelHref('delete', id)} />}
                      </>
                    ),
                },
              ]}
            />
          )
        }
      </Loaded>
      {canChange && param('do') === 'create' && <CreateNetworkPanel />}
      {param('do') === 'explain' && <ExplainPanel />}
      {edited && <NetworkSettingsPanel network={edited} />}
      {changedLan && <ChangeLanPanel key={changedLan.id} network={changedLan} />}
      {doomed && (
        <DeletePanel
          noun="network"
          name={doomed.name}
          cost="New VMs can no longer connect to this network. No VM uses it now."
          command={holm('network delete', [doomed.name], { project: doomed.project })}
          request={() =>
            write('delete', '/v1/networks/{network}', { path: { network: doomed.id }, project: doomed.project })
          }
        />
      )}
    </Page>
  );
}
