import type { VNode } from 'preact';
import { read } from '../api/client';
import type { ClusterNode } from '../api/types';
import { useQuery } from '../live/query';
import { vmStore } from '../live/vm-store';
import { may } from '../session/session';
import { href, panelHref } from '../shell/router';
import { spacedWords } from '../text/plain-words';
import { moment } from '../text/units';
import { UsageCharts } from '../usage/usage-charts';
import { Callout } from '../widgets/callout';
import { Facts, Loaded, Page, Section } from '../widgets/page';
import { DrainStatus } from './drain';
import { NodeActions, NodePanel } from './node-actions';
import { NodeBadges, NodeMeters } from './node-state';
import { NodeVms } from './node-vms';
import { DiskDifferences, STORAGE_UNRECOGNISED } from './storage';
import { SwitchOffAdvice } from './switch-off';

export function NodePage({ name }: { name: string }): VNode {
  const query = useQuery(name, (signal) => read('/v1/nodes/{node}', { path: { node: name }, signal }), {
    refreshMs: (node) => (node.switch_off ? 2000 : 10_000),
  });
  const current = query.data;
  const vms = (vmStore.value.data ?? []).filter((vm) => !vm.cell && vm.node === current?.name);
  return (
    <Page
      title={current?.name ?? name}
      parent={{ label: 'Nodes', href: href(['nodes']) }}
      badges={current && <NodeBadges node={current} />}
      actions={current && <NodeActions node={current} />}
    >
      <Loaded query={query}>
        {(node) => (
          <>
            {!node.up && (
              <Callout
                tone={node.maintenance ? 'info' : 'bad'}
                title={`${node.name} has not responded since ${moment(node.up_changed_at)}`}
                actions={
                  node.maintenance
                    ? []
                    : [{ label: `${node.name} › Replace`, page: ['nodes', node.name], form: 'replace' }]
                }
                text={
                  node.maintenance
                    ? 'It is in maintenance, so this causes no failover.'
                    : [
                        'Check its power and network, and that holmd is running. If it is permanently lost, replace it.',
                        node.fence &&
                          `On ${moment(node.fence.since)}, Holm gave up waiting and allowed its failover VMs to start on other nodes.`,
                      ]
                }
              />
            )}
            {Object.entries(node.conditions).map(([condition, { message }]) => (
              <Callout key={condition} tone="warn" title={spacedWords(condition)} text={message}>
                {condition === STORAGE_UNRECOGNISED && may('POST /v1/nodes/{node}/accept-storage') && (
                  <p>
                    <a class="button small" href={panelHref('accept-storage')}>
                      Accept storage
                    </a>
                  </p>
                )}
              </Callout>
            ))}
            {(node.drain || node.maintenance) && (
              <SwitchOffAdvice advice={node.switch_off} isOutdated={Boolean(query.problem)} />
            )}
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
            {!node.witness && <NodeVms node={node} vms={vms} />}
            {node.up && <UsageCharts of="node" id={String(node.id)} />}
            {may('PATCH /v1/nodes/{node}') && <NodePanel node={node} vms={vms} />}
          </>
        )}
      </Loaded>
    </Page>
  );
}

function Details({ node }: { node: ClusterNode }): VNode {
  const { hypervisor } = node;
  const labels = Object.entries(node.labels ?? {});
  return (
    <Facts
      facts={{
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
