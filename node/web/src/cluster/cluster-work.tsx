// The work that concerns all nodes at once: its menu, its progress and its forms.

import type { VNode } from 'preact';
import { read, write } from '../api/client';
import type { Cluster } from '../api/types';
import { useQuery } from '../live/query';
import { may } from '../session/session';
import { panelHref, param } from '../shell/router';
import { holm } from '../text/command';
import { Callout } from '../widgets/callout';
import { ConfirmPanel } from '../widgets/confirm-panel';
import { Menu } from '../widgets/menu';
import { FreezePanel, FreezeStatus } from './freeze';
import { RebootPanel, RebootStatus } from './reboot';
import { HostFacts, InstallReleasePanel, ReleaseStatus, useReleaseUpgrade } from './release';
import { ShutdownPanel, ShutdownStatus } from './shutdown';
import { SupportBundlePanel } from './support-bundle';

export function ClusterMenu(): VNode {
  return (
    <Menu
      label="Whole cluster"
      items={[
        { label: 'Install a release', href: panelHref('install-release') },
        { label: 'Rolling reboot', href: panelHref('reboot') },
        { label: 'Suspend failovers', href: panelHref('freeze') },
        { label: 'Support bundle', href: panelHref('support-bundle') },
        { label: 'Shut down', href: panelHref('shutdown'), isDestructive: true },
      ]}
    />
  );
}

export function ClusterWork(): VNode {
  const { data: cluster } = useQuery('cluster', (signal) => read('/v1/cluster', { signal }), {
    refreshMs: ({ reboot, shutdown, freeze }) => (reboot?.state === 'running' || shutdown || freeze ? 2000 : undefined),
  });
  const release = useReleaseUpgrade(cluster);
  // An upgrade from an archive raises the cluster version itself.
  const isInstalling = release.data?.state === 'running';
  const panel = may('POST /v1/cluster/reboot') ? param('do') : '';
  return (
    <>
      {cluster?.hosts && <HostFacts hosts={cluster.hosts} />}
      <ReleaseStatus query={release} summary={cluster?.release_upgrade} />
      {cluster?.shutdown && <ShutdownStatus />}
      {cluster?.reboot && <RebootStatus />}
      {cluster?.freeze && <FreezeStatus freeze={cluster.freeze} />}
      {cluster?.upgrade && !isInstalling && <Upgrade upgrade={cluster.upgrade} />}
      {panel === 'install-release' && <InstallReleasePanel />}
      {panel === 'reboot' && <RebootPanel />}
      {panel === 'shutdown' && <ShutdownPanel />}
      {panel === 'freeze' && <FreezePanel />}
      {panel === 'support-bundle' && <SupportBundlePanel />}
    </>
  );
}

function Upgrade({ upgrade: { version, waits_for } }: { upgrade: NonNullable<Cluster['upgrade']> }): VNode {
  const canUpgrade = may('POST /v1/cluster/reboot') && waits_for.length === 0;
  return (
    <>
      <Callout
        tone="info"
        title="The features of the new release are not active yet"
        text={[waits_for.length > 0 && 'Install the same release on all nodes, and start them.']}
      >
        {canUpgrade && (
          <p>
            <a href={panelHref('upgrade')}>Upgrade the cluster</a>
          </p>
        )}
      </Callout>
      {canUpgrade && param('do') === 'upgrade' && (
        <ConfirmPanel
          action="Upgrade cluster"
          command={holm('cluster upgrade')}
          notice={`The cluster has version ${version}.`}
          request={() => write('post', '/v1/cluster/upgrade', {})}
        >
          <Callout
            tone="warn"
            text="Afterwards, earlier releases of Holm can no longer start on these nodes. Running VMs are not affected."
          />
        </ConfirmPanel>
      )}
    </>
  );
}
