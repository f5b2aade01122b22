import type { VNode } from 'preact';
import { read } from '../api/client';
import type { NodeUpdates } from '../api/types';
import { useQuery } from '../live/query';
import { inCell } from '../text/command';
import { listed, number } from '../text/units';
import { Badge, type Status } from '../widgets/badge';
import { Callout } from '../widgets/callout';
import { Loaded } from '../widgets/page';
import { Time } from '../widgets/prose';
import { SearchedTable } from '../widgets/searched-table';

/** A new report of a host causes no event. */
const REFRESH_MS = 30_000;

/** The worst comes first. */
const STATUSES: Record<NodeUpdates['status'], Status> = {
  failed: { label: 'failed', tone: 'bad' },
  'security-updates': { label: 'security updates', tone: 'warn' },
  updates: { label: 'updates', tone: 'info' },
  'needs-reboot': { label: 'needs reboot', tone: 'info' },
  unknown: { label: 'unknown', tone: 'neutral' },
  'up-to-date': { label: 'up to date', tone: 'good' },
};

function nameOf({ cell, node }: NodeUpdates): string {
  return [cell, node].filter(Boolean).join('/');
}

/** Each note once, with the names of its hosts. */
function notesOf(hosts: NodeUpdates[]): string[] {
  const all = hosts.flatMap((host) =>
    host.notes.map((note) => ({
      name: nameOf(host),
      text: note.replace(/`(holm [^`]*)`/g, (whole, command: string) =>
        host.cell ? `\`${inCell(command, host.cell)}\`` : whole,
      ),
    })),
  );
  return [...Map.groupBy(all, ({ text }) => text)].map(
    ([text, having]) => `On ${listed(having.map(({ name }) => name))}: ${text}`,
  );
}

/** The operating systems of this cluster's hosts, or of those in its cells. */
export function HostUpdates({ ofCells }: { ofCells: boolean }): VNode {
  const query = useQuery('host-updates', (signal) => read('/v1/host-updates', { signal }), {
    refreshMs: () => REFRESH_MS,
  });
  return (
    <Loaded query={query}>{(all) => <Hosts hosts={all.filter(({ cell }) => Boolean(cell) === ofCells)} />}</Loaded>
  );
}

function Hosts({ hosts }: { hosts: NodeUpdates[] }): VNode {
  const notes = notesOf(hosts);
  return (
    <>
      <SearchedTable
        label="Host updates"
        rows={Object.keys(STATUSES).flatMap((status) => hosts.filter((host) => host.status === status))}
        searchText={(host) => [nameOf(host), STATUSES[host.status].label, host.host?.system].join(' ')}
        rowKey={nameOf}
        columns={[
          { title: 'Host', cell: (host) => <span class="name">{nameOf(host)}</span> },
          { title: 'State', cell: ({ status }) => <Badge {...STATUSES[status]} /> },
          { title: 'System', cell: ({ host }) => host?.system ?? 'Unknown' },
          { title: 'Running kernel', cell: ({ host }) => host?.running_kernel ?? 'Unknown' },
          { title: 'Installed kernel', cell: ({ host }) => host?.installed_kernel ?? 'Unknown' },
          {
            title: 'Updates',
            cell: ({ host }) =>
              typeof host?.updates === 'number'
                ? `${number(host.updates)} (${number(host.security_updates ?? 0)} for security)`
                : 'Unknown',
          },
          { title: 'Checked', cell: ({ host }) => (host?.checked_at ? <Time at={host.checked_at} /> : 'Unknown') },
        ]}
      />
      {notes.length > 0 && <Callout tone="info" text={notes} />}
    </>
  );
}
