// The buttons at the top of a node's page, and the forms that they open.

import type { VNode } from 'preact';
import type { ClusterNode, Vm } from '../api/types';
import { vmStore } from '../live/vm-store';
import { may } from '../session/session';
import { href, panelHref, param } from '../shell/router';
import { EvacuatePanel } from '../vms/evacuate-panel';
import { Menu } from '../widgets/menu';
import { ButtonLink } from '../widgets/page';
import { CancelDrainPanel, CordonPanel, EndMaintenancePanel } from './cordon-panels';
import { DrainPanel } from './drain';
import { RemoveNodePanel, ReplaceNodePanel } from './removal-panels';
import { ReturnVmsPanel } from './return-vms';
import { AcceptStoragePanel, STORAGE_UNRECOGNISED } from './storage';

export function NodeActions({ node }: { node: ClusterNode }): VNode {
  const whatIf = <ButtonLink href={href(['what-if'], { lose: node.name })} label="What if it fails?" />;
  if (!may('POST /v1/nodes/{node}/drain')) return whatIf;
  const canDrain = !node.witness && !node.maintenance;
  const isDraining = Boolean(node.drain && !node.drain.done);
  return (
    <>
      {node.up && whatIf}
      {node.up && node.enabled && node.displaced_vms && (
        <ButtonLink href={panelHref('return-vms')} label="Return VMs" />
      )}
      {canDrain && !isDraining && !node.enabled && <ButtonLink href={panelHref('uncordon')} label="Uncordon" />}
      {canDrain && isDraining && <ButtonLink href={panelHref('cancel-drain')} label="Cancel drain" />}
      {canDrain && isDraining && <ButtonLink href={panelHref('drain')} label="Change drain" />}
      {node.maintenance && isDraining && <ButtonLink href={panelHref('maintenance')} label="Change method" />}
      <a class="button primary" href={panelHref(node.maintenance ? 'end-maintenance' : 'maintenance')}>
        {node.maintenance ? 'End maintenance' : 'Start maintenance'}
      </a>
      <Menu
        label="More"
        items={[
          canDrain && node.enabled && !isDraining && { label: 'Cordon', href: panelHref('cordon') },
          canDrain && !node.drain && { label: 'Drain', href: panelHref('drain') },
          !node.up && node.vms > 0 && { label: 'Evacuate its VMs', href: panelHref('evacuate'), isDestructive: true },
          !node.up && { label: 'Replace', href: panelHref('replace'), isDestructive: true },
          { label: 'Remove', href: panelHref('remove'), isDestructive: true },
        ]}
      />
    </>
  );
}

export function NodePanel({ node, vms }: { node: ClusterNode; vms: Vm[] }): VNode | null {
  const panel = param('do');
  if (panel === 'drain' || panel === 'maintenance')
    return <DrainPanel key={panel} node={node} isMaintenance={panel === 'maintenance'} />;
  if (panel === 'end-maintenance') return <EndMaintenancePanel node={node} />;
  if (panel === 'return-vms') return <ReturnVmsPanel node={node} />;
  if (panel === 'cancel-drain') return <CancelDrainPanel node={node} />;
  if (panel === 'accept-storage' && node.conditions[STORAGE_UNRECOGNISED]) return <AcceptStoragePanel node={node} />;
  if (panel === 'cordon' || panel === 'uncordon') return <CordonPanel node={node} verb={panel} />;
  // These forms name the VMs that are affected.
  if (!vmStore.value.isComplete) return null;
  if (panel === 'evacuate') return <EvacuatePanel node={node.name} vms={vms} />;
  if (panel === 'remove') return <RemoveNodePanel node={node} vms={vms} />;
  return panel === 'replace' ? <ReplaceNodePanel node={node} vms={vms} /> : null;
}
