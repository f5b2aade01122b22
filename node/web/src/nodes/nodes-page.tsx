import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { ClusterMenu, ClusterWork } from '../cluster/cluster-work';
import { may } from '../session/session';
import { panelHref, param } from '../shell/router';
import { ButtonLink, CreateLink, Loaded, Page, Section } from '../widgets/page';
import { AddNodePanel } from './add-node-panel';
import { HostUpdates } from './host-updates';
import { NodeCards } from './node-cards';
import { useNodes } from './node-state';
import { SparesPanel } from './spares-panel';

export function NodesPage(): VNode {
  const query = useNodes();
  const [showsUpdates, setShowsUpdates] = useState(false);
  const canAdd = may('POST /v1/join-tokens');
  const canSeeSpares = may('GET /v1/spares');
  return (
    <Page
      title="Nodes"
      summary="The machines of this cluster, and the capacity that is allocated to VMs"
      actions={
        canAdd && (
          <>
            <ClusterMenu />
            {canSeeSpares && <ButtonLink href={panelHref('spares')} label="Spares" />}
            <CreateLink href={panelHref('add')} label="Add node" />
          </>
        )
      }
    >
      <ClusterWork />
      <Loaded query={query}>{(nodes) => <NodeCards nodes={nodes} />}</Loaded>
      <Section
        title="Operating systems"
        actions={
          !showsUpdates && (
            <button type="button" class="button" onClick={() => setShowsUpdates(true)}>
              Show updates
            </button>
          )
        }
      >
        {showsUpdates && <HostUpdates ofCells={false} />}
      </Section>
      {canAdd && query.data && param('do') === 'add' && <AddNodePanel nodes={query.data} />}
      {canSeeSpares && query.data && param('do') === 'spares' && <SparesPanel nodes={query.data} />}
    </Page>
  );
}
