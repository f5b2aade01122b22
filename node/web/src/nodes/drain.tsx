import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { dryRun, read, write } from '../api/client';
import type { ClusterNode, DrainNode, DrainProgress } from '../api/types';
import { FateDiagram } from '../failures/fate-diagram';
import { drainFates, type Fate } from '../failures/fates';
import { useQuery } from '../live/query';
import { vmStore } from '../live/vm-store';
import { notify } from '../shell/notices';
import { holm } from '../text/command';
import { count, listed } from '../text/units';
import { Callout } from '../widgets/callout';
import { type Choice, SelectField, TextField } from '../widgets/fields';
import { Loaded, Section } from '../widgets/page';
import { FormPanel } from '../widgets/panel';
import { SwitchOffAdvice } from './switch-off';

const METHODS = {
  live: { label: 'Migrate the VMs while they run', body: { migrate: true } },
  cold: { label: 'Migrate the VMs, and shut them down if necessary', body: { migrate: true, allow_cold: true } },
  stop: { label: 'Stop the VMs, except those that fail over', body: { pinned: 'stop' } },
  keep: { label: 'Leave the VMs running, except those that fail over', body: { pinned: 'keep' } },
} satisfies Record<string, { label: string; body: DrainNode }>;

type Method = keyof typeof METHODS;

const CHOICES = Object.entries(METHODS).map(([method, { label }]) => [method, label] as Choice<Method>);

function fatesOf(progress: DrainProgress): Fate[] {
  return drainFates(progress, vmStore.value.data ?? []);
}

function StayingVolumes({ progress }: { progress: DrainProgress }): VNode | null {
  const volumes = progress.migration?.staying_volumes ?? [];
  return volumes.length > 0 ? (
    <Callout
      tone="warn"
      text={`These volumes stay on ${progress.node}, because they are not attached to a VM: ${listed(volumes)}.`}
    />
  ) : null;
}

/** Maintenance is a drain after which the node may be off without being fenced. */
export function DrainPanel({ node, isMaintenance }: { node: ClusterNode; isMaintenance?: boolean }): VNode {
  const [reason, setReason] = useState('');
  const [method, setMethod] = useState<Method>('live');
  const body: DrainNode = METHODS[method].body;
  const request = { path: { node: String(node.id) }, body };
  const plan = useQuery(method, (signal) => dryRun('/v1/nodes/{node}/drain', { ...request, signal }));
  // The cost for a VM depends on its disks, so the plan waits for the list of VMs.
  const fates = plan.data && vmStore.value.isComplete ? fatesOf(plan.data) : undefined;
  const losing = fates?.filter((fate) => fate.outcome === 'loses-data').length ?? 0;

  async function submit(): Promise<undefined> {
    if (isMaintenance)
      await write('put', '/v1/nodes/{node}/maintenance', {
        ...request,
        body: { ...body, reason: reason || undefined },
      });
    else await write('post', '/v1/nodes/{node}/drain', request);
    notify(`Draining ${node.name}.`);
  }

  return (
    <FormPanel
      title={isMaintenance ? `Start maintenance of ${node.name}` : `Drain ${node.name}`}
      command={holm(
        isMaintenance ? 'node maintenance' : 'node drain',
        isMaintenance ? [node.name, 'on'] : [node.name],
        {
          reason,
          migrate: body.migrate,
          'allow-cold': body.allow_cold,
          pinned: body.pinned,
        },
      )}
      submitLabel={
        losing > 0
          ? `Drain and discard ${count(losing, 'root disk')}`
          : isMaintenance
            ? 'Start maintenance'
            : `Drain ${node.name}`
      }
      isDestructive={losing > 0}
      isBlocked={!fates}
      onSubmit={submit}
    >
      {isMaintenance && <p>Holm empties the node, and then reports whether you can switch it off.</p>}
      <SelectField
        label="Method"
        value={method}
        onChange={setMethod}
        choices={CHOICES}
        help={`The node accepts no new VMs until you ${isMaintenance ? 'end the maintenance' : 'uncordon it'}.`}
      />
      {isMaintenance && <TextField label="Reason" value={reason} onChange={setReason} placeholder="Optional" />}
      <Loaded query={fates ? plan : { problem: plan.problem }}>
        {(progress) => (
          <>
            {!progress.node_up && (
              <Callout
                tone="warn"
                text={`${node.name} is down. Its VMs are neither moved nor stopped until it returns.`}
              />
            )}
            {progress.left.some((vm) => vm.next === 'stuck') && (
              <Callout tone="warn" text="This drain would not finish, because some VMs cannot move." />
            )}
            <SwitchOffAdvice advice={progress.switch_off} isOutdated={Boolean(plan.problem)} />
            <FateDiagram sources={[{ name: node.name, event: 'would be emptied' }]} fates={fates ?? []} />
            <StayingVolumes progress={progress} />
          </>
        )}
      </Loaded>
    </FormPanel>
  );
}

export function DrainStatus({ node }: { node: ClusterNode }): VNode {
  const query = useQuery(
    node.name,
    (signal) => read('/v1/nodes/{node}/drain', { path: { node: String(node.id) }, signal }),
    { refreshMs: ({ done }) => (done ? undefined : 2000) },
  );
  return (
    <Section title={node.maintenance ? 'Maintenance' : 'Drain'}>
      <Loaded query={query}>
        {(progress) => {
          const restarted = [
            ...(progress.migration?.restarted_vms ?? []),
            ...(progress.migration?.cold_migrated_vms ?? []),
          ];
          const choices = [...new Set(progress.left.flatMap((vm) => vm.migration?.choices ?? []))];
          return (
            <>
              {progress.done && (
                <Callout
                  tone={progress.left.length > 0 ? 'warn' : 'info'}
                  title={`${node.name} is drained`}
                  text={
                    progress.left.length > 0
                      ? `${count(progress.left.length, 'VM remains', 'VMs remain')} on it, as requested.`
                      : node.maintenance
                        ? 'No VM runs on it. Choose End maintenance after your work.'
                        : 'No VM runs on it. Uncordon it when it can take VMs again.'
                  }
                />
              )}
              {progress.migration?.blocked && (
                <Callout tone="warn" title="The drain is blocked" text={choices.slice(0, 6)} />
              )}
              {restarted.length > 0 && (
                <Callout tone="warn" text={`The drain restarted these VMs: ${listed(restarted)}.`} />
              )}
              {progress.left.length > 0 && (
                <FateDiagram sources={[{ name: node.name, event: 'is drained' }]} fates={fatesOf(progress)} />
              )}
              <StayingVolumes progress={progress} />
            </>
          );
        }}
      </Loaded>
    </Section>
  );
}
