import type { VNode } from 'preact';
import { remoteCell } from '../api/remote';
import { staleness } from '../live/connection';
import { isClusterClosed, lastCluster } from '../live/members';
import { Callout } from '../widgets/callout';
import { here } from './router';

export function StaleBanner(): VNode | null {
  if (!staleness.value) return null;
  const { problem, since } = staleness.value;
  const age = since ? `It was last current at ${since.toLocaleTimeString()}.` : '';
  const cause =
    problem.code === 'unavailable' && !remoteCell
      ? 'The cluster has no leader or cannot be reached, so changes must wait. VMs that are pinned to a node keep running. If this lasts, run `holm check`.'
      : `${problem.message} ${problem.hint ?? ''}`;
  return (
    <div class="stale-banner" role="alert">
      <Callout
        tone="warn"
        title={`This data may be out of date. ${age}`}
        text={`${cause} The page reconnects automatically.`}
      >
        {!remoteCell && <OtherNodes />}
      </Callout>
    </div>
  );
}

/** This node may be down, or cut off from the others. */
function OtherNodes(): VNode | null {
  const cluster = lastCluster.value;
  const others = cluster?.members.filter(({ id }) => id !== cluster.node.id) ?? [];
  if (others.length === 0) return null;
  // Behind `holm ui`, the page's own address does not show whether the nodes use TLS.
  const scheme = location.protocol === 'https:' || isClusterClosed.value ? 'https' : 'http';
  const page = here({ do: undefined, on: undefined });
  return (
    <p class="row">
      Open this page on another node, where you may have to sign in again:
      {others.slice(0, 8).map(({ id, name, api_addr }) => (
        <a key={id} href={`${scheme}://${api_addr}${page}`}>
          {name}
        </a>
      ))}
    </p>
  );
}
