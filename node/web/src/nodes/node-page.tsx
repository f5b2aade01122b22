import type { VNode } from 'preact';
import { read } from '../api/client';
import type { ClusterNode } from '../api/types';
import { useQuery } from '../live/query';
import { may } from '../session/session';
import { href, panelHref, param } from '../shell/router';
import { count, moment } from '../text/units';
import { UsageCharts } from '../usage/usage-charts';
import { Callout } from '../widgets/callout';
import { Facts, Loaded, Page, Section } from '../widgets/page';
import { CancelDrainPanel, CordonPanel } from './cordon-panels';
import { DrainPanel, DrainStatus } from './drain';
import { NodeBadges, NodeMeters } from './node-state';
import { AcceptStoragePanel, DiskDifferences, STORAGE_UNRECOGNISED } from './storage';

export function NodePage({ name }: { name: string }): VNode {
  const query = useQuery(name, (signal) => read('/v1/nodes/{node}', { path: { node: name }, signal }), {
    refreshMs: () => 10_000,
  });
  const current = query.data;
  return (
    <Page
      title={current?.name ?? name}
      parent={{ label: 'Nodes', href: href(['nodes']) }}
      badges={current && <NodeBadges node={current} />}
      actions={current && <Actions node={current} />}
    >
      <Loaded query={query}>
        {(node) => (
          <>
            {!node.up && (
              <Callout
                tone="bad"
                title={`${node.name} has not responded since ${moment(node.up_changed_at)}`}
                text={`Check its power and network, and that holmd is running. If it is permanently lost, run \`holm node replace ${node.name}\`.`}
              />
            )}
            {Object.entries(node.conditions).map(([condition, { message }]) => (
              <Callout key={condition} tone="warn" title={condition} text={message}>
                {condition === STORAGE_UNRECOGNISED && may('POST /v1/nodes/{node}/accept-storage') && (
                  <p>
                    <a class="button small" href={panelHref('accept-storage')}>
                      Accept storage
                    </a>
                  </p>
                )}
              </Callout>
            ))}
            {node.drain && <DrainStatus node={node} />}
            <DiskDifferences node={node} />
            <div class="columns">
              <Section title="Allocated to VMs">
                <div class="card padded stack spread">
                  <NodeMeters node={node} />
                </div>
              </Section>
              <Section title="Details">
                <Details node={node} />
              </Section>
            </div>
            {node.up && <UsageCharts of="node" id={String(node.id)} />}
            {may('PATCH /v1/nodes/{node}') && <OpenPanel node={node} />}
          </>
        )}
      </Loaded>
    </Page>
  );
}

function Actions({ node }: { node: ClusterNode }): VNode {
  const canChange = may('POST /v1/nodes/{node}/drain') && !node.witness && !node.maintenance;
  const isDraining = node.drain && !node.drain.done;
  return (
    <>
      <a class="button" href={href(['what-if'], { lose: node.name })}>
        What if it fails?
      </a>
      {canChange && !isDraining && (
        <a class="button" href={panelHref(node.enabled ? 'cordon' : 'uncordon')}>
          {node.enabled ? 'Cordon' : 'Uncordon'}
        </a>
      )}
      {canChange && isDraining && (
        <a class="button" href={panelHref('cancel-drain')}>
          Cancel drain
        </a>
      )}
      {canChange && !node.drain?.done && (
        <a class="button" href={panelHref('drain')}>
          {isDraining ? 'Change drain' : 'Drain'}
        </a>
      )}
    </>
  );
}

function Details({ node }: { node: ClusterNode }): VNode {
  const { hypervisor } = node;
  const labels = Object.entries(node.labels ?? {});
  return (
    <Facts
      facts={{
        VMs: <a href={href(['vms'], { node: node.name })}>{count(node.vms, 'VM')}</a>,
        Address: <span class="mono">{node.api_addr}</span>,
        Version: node.version,
        Hypervisor:
          hypervisor && `${hypervisor.kind} ${hypervisor.version}${hypervisor.reason && ` (${hypervisor.reason})`}`,
        Zone: node.availability_zone,
        Labels:
          labels.length > 0 &&
          labels.map(([key, value]) => (
            <span key={key} class="tag">
              {value ? `${key}=${value}` : key}
            </span>
          )),
        Cordoned: node.disabled_reason,
        Maintenance:
          node.maintenance &&
          `${node.maintenance.reason ?? 'No reason given'}, since ${moment(node.maintenance.since)}`,
      }}
    />
  );
}

function OpenPanel({ node }: { node: ClusterNode }): VNode | null {
  const panel = param('do');
  if (panel === 'drain') return <DrainPanel node={node} />;
  if (panel === 'cancel-drain') return <CancelDrainPanel node={node} />;
  if (panel === 'accept-storage' && node.conditions[STORAGE_UNRECOGNISED]) return <AcceptStoragePanel node={node} />;
  if (panel === 'cordon' || panel === 'uncordon') return <CordonPanel node={node} verb={panel} />;
  return null;
}
