import type { VNode } from 'preact';
import { ClusterMenu, ClusterWork } from '../cluster/cluster-work';
import { may } from '../session/session';
import { panelHref, param } from '../shell/router';
import { CreateLink, Loaded, Page } from '../widgets/page';
import { AddNodePanel } from './add-node-panel';
import { NodeCards } from './node-cards';
import { useNodes } from './node-state';

export function NodesPage(): VNode {
  const query = useNodes();
  const canAdd = may('POST /v1/join-tokens');
  return (
    <Page
      title="Nodes"
      summary="The machines of this cluster, and the capacity that is allocated to VMs"
      actions={
        canAdd && (
          <>
            <ClusterMenu />
            <CreateLink href={panelHref('add')} label="Add node" />
          </>
        )
      }
    >
      <ClusterWork />
      <Loaded query={query}>{(nodes) => <NodeCards nodes={nodes} />}</Loaded>
      {canAdd && query.data && param('do') === 'add' && <AddNodePanel nodes={query.data} />}
    </Page>
  );
}
