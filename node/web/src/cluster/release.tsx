// The releases that the nodes run, and the upgrade from a release archive.

import type { VNode } from 'preact';
import { read, write } from '../api/client';
import type { Cluster, HostSummary, ReleaseUpgrade } from '../api/types';
import { actorName } from '../live/members';
import { type Query, useQuery } from '../live/query';
import { may } from '../session/session';
import { panelHref, param } from '../shell/router';
import { holm } from '../text/command';
import { listed, moment } from '../text/units';
import { Badge, type Tone } from '../widgets/badge';
import { Callout } from '../widgets/callout';
import { ConfirmPanel } from '../widgets/confirm-panel';
import { Copyable } from '../widgets/copyable';
import { ButtonLink, Facts, Section } from '../widgets/page';
import { InfoPanel } from '../widgets/panel';
import { Prose } from '../widgets/prose';
import { Table } from '../widgets/table';
import { actionOf, isShown } from './release-state';

const TONES = { running: 'info', succeeded: 'good', failed: 'bad', cancelled: 'warn' } as const;

const STAGE_TONES: Record<ReleaseUpgrade['nodes'][number]['stage'], Tone> = {
  pending: 'neutral',
  staged: 'neutral',
  trying: 'info',
  ready: 'info',
  passed: 'info',
  committed: 'good',
  undone: 'warn',
  unconfirmed: 'bad',
};

/** The query has no data if the cluster has had no such upgrade. A cluster that reports no `hosts` lacks the route. */
export function useReleaseUpgrade(cluster: Cluster | undefined): Query<ReleaseUpgrade> {
  return useQuery(cluster?.hosts ? 'release' : null, (signal) => read('/v1/cluster/release', { signal }), {
    refreshMs: ({ state }) => (state === 'running' ? 2000 : undefined),
  });
}

export function HostFacts({ hosts: { releases, pending_reboots } }: { hosts: HostSummary }): VNode | null {
  if (releases.length === 0) return null;
  return (
    <Facts
      facts={{
        [releases.length > 1 ? 'Releases' : 'Release']: listed(releases),
        'Needs a reboot': listed(pending_reboots),
      }}
    />
  );
}

export function InstallReleasePanel(): VNode {
  return (
    <InfoPanel title="Install a release">
      <p>
        Holm upgrades one node at a time, and no VM stops. If the release fails on any node, all nodes return to their
        old release. Run this command on a machine that has the release archive and its signature.
      </p>
      <Copyable label="Command" text={holm('cluster upgrade', [], { to: 'FILE' })} />
      <p class="muted">Each host must trust the key that signed the release. The progress then appears on this page.</p>
    </InfoPanel>
  );
}

function Stages({ nodes }: Pick<ReleaseUpgrade, 'nodes'>): VNode {
  return (
    <Table
      label="Nodes of the upgrade"
      rows={nodes}
      rowKey={({ name }) => name}
      columns={[
        {
          title: 'Node',
          cell: ({ name, up }) => (
            <>
              <span class="name">{name}</span> {!up && <Badge label="down" tone="bad" />}
            </>
          ),
        },
        { title: 'Release', cell: ({ release }) => release ?? 'Unknown' },
        { title: 'Stage', cell: ({ stage }) => <Badge label={stage} tone={STAGE_TONES[stage]} /> },
        nodes.some(({ reason }) => reason) && { title: 'Reason', cell: ({ reason }) => <Prose text={reason ?? ''} /> },
      ]}
    />
  );
}

/** `summary` is the cluster's own line about the upgrade. It is shown while the details cannot be read. */
export function ReleaseStatus({
  query,
  summary,
}: {
  query: Query<ReleaseUpgrade>;
  summary?: string | null;
}): VNode | null {
  const upgrade = query.data;
  if (!upgrade) return summary && query.problem ? <Callout tone="warn" text={`Upgrade ${summary}`} /> : null;
  if (!isShown(upgrade, Boolean(summary), Date.now())) return null;
  const { release, state, message, next_step, nodes, rollout, actor, started_at } = upgrade;
  const action = may('DELETE /v1/cluster/release') && actionOf(upgrade, Boolean(summary));
  const label = action === 'cancel-upgrade' ? 'Cancel upgrade' : 'Acknowledge failure';
  const starter = rollout ? `rollout ${rollout} of the top` : actorName(actor);
  const cancel = {
    action: label,
    command: holm('cluster upgrade', [], { cancel: true }),
    request: () => write('delete', '/v1/cluster/release', {}),
  };
  return (
    <Section title={`Upgrade to ${release}`} actions={action && <ButtonLink href={panelHref(action)} label={label} />}>
      <Callout tone={TONES[state]} text={[message, next_step]}>
        <p class="muted">
          Started by {starter} on {moment(started_at)}
        </p>
      </Callout>
      {state !== 'succeeded' && <Stages nodes={nodes} />}
      {action === 'cancel-upgrade' && param('do') === action && (
        <ConfirmPanel {...cancel} notice={`Cancelling the upgrade to ${release}.`}>
          <p>The nodes that run {release} on trial return to their old release, one at a time. No VM stops.</p>
          {rollout ? <Callout tone="warn" text={`Rollout ${rollout} of the top then fails in this cell.`} /> : null}
        </ConfirmPanel>
      )}
      {action === 'acknowledge-upgrade' && param('do') === action && (
        <ConfirmPanel {...cancel} notice="The failure is acknowledged.">
          <p>This ends the alert for the failed upgrade. The nodes keep the releases that they run now.</p>
        </ConfirmPanel>
      )}
    </Section>
  );
}
