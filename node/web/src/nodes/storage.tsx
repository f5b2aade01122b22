// The differences between the cluster's records and the files of a node.

import type { VNode } from 'preact';
import { list, write } from '../api/client';
import type { ClusterNode, OrphanFiles } from '../api/types';
import { useQuery } from '../live/query';
import { may } from '../session/session';
import { notify } from '../shell/notices';
import { panelHref, panelTarget } from '../shell/router';
import { holm } from '../text/command';
import { gibibytes } from '../text/units';
import { Badge } from '../widgets/badge';
import { Callout, ProblemCallout } from '../widgets/callout';
import { Section } from '../widgets/page';
import { FormPanel } from '../widgets/panel';
import { Prose } from '../widgets/prose';
import { RowAction, Table } from '../widgets/table';
import { AdoptOrphanPanel, DeleteOrphanPanel, orphanName } from './orphan-panels';

export const STORAGE_UNRECOGNISED = 'StorageUnrecognised';

export function DiskDifferences({ node }: { node: ClusterNode }): VNode | null {
  const differences = node.disk_differences ?? [];
  // Every orphan is also a difference. A node's report about its files causes no event.
  const query = useQuery(differences.length > 0 ? 'orphans' : null, (signal) => list('/v1/orphans', { signal }), {
    refreshMs: () => 10_000,
  });
  if (!query.data && !query.problem) return null;
  const orphans = (query.data ?? []).filter((orphan) => orphan.node === node.name);
  const others = differences.filter(({ message }) => !orphans.some((orphan) => orphan.message === message));
  return (
    <>
      {others.length > 0 && (
        <Section title="Disk differences">
          {others.map(({ is_missing, message }) => (
            <Callout key={message} tone={is_missing ? 'bad' : 'warn'} text={message} />
          ))}
        </Section>
      )}
      {query.problem && <ProblemCallout title="Cannot read the orphans" problem={query.problem} />}
      {orphans.length > 0 && <Orphans orphans={orphans} />}
    </>
  );
}

function Orphans({ orphans }: { orphans: OrphanFiles[] }): VNode {
  const canAdopt = may('POST /v1/orphans/{orphan}/adopt');
  const canDelete = may('DELETE /v1/orphans/{orphan}');
  const adopted = canAdopt && panelTarget('adopt', orphans);
  const doomed = canDelete && panelTarget('delete-orphan', orphans);
  const actions = (orphan: OrphanFiles): VNode => (
    <>
      {canAdopt && orphan.kind !== 'copy' && (
        <RowAction verb="Adopt" name={orphanName(orphan)} href={panelHref('adopt', orphan.id)} />
      )}
      <RowAction verb="Delete" name={orphanName(orphan)} href={panelHref('delete-orphan', orphan.id)} />
    </>
  );
  return (
    <Section title="Orphans">
      <p class="muted">
        No record explains these files. Holm keeps them until an administrator adopts or deletes them.
      </p>
      <Table
        label="Orphans"
        rows={orphans}
        rowKey={({ id, kind }) => `${id} ${kind}`}
        columns={[
          {
            title: 'Name',
            cell: (orphan) => (
              <>
                <span class="name">{orphanName(orphan)}</span>{' '}
                {orphan.is_running && <Badge label="running" tone="warn" />}
                <p class="muted">
                  {orphan.kind} · {gibibytes(orphan.size_gib)}
                </p>
              </>
            ),
          },
          { title: 'Details', cell: (orphan) => <Prose text={orphan.message} /> },
          canDelete && { title: '', cell: actions },
        ]}
      />
      {adopted && <AdoptOrphanPanel key={adopted.id} orphan={adopted} />}
      {doomed && <DeleteOrphanPanel key={doomed.id} orphan={doomed} />}
    </Section>
  );
}

export function AcceptStoragePanel({ node }: { node: ClusterNode }): VNode {
  async function submit(): Promise<undefined> {
    await write('post', '/v1/nodes/{node}/accept-storage', { path: { node: String(node.id) } });
    notify(`Accepting the storage of ${node.name}.`);
  }
  return (
    <FormPanel
      title={`Accept the storage of ${node.name}?`}
      isConfirmation
      isDestructive
      command={holm('node accept-storage', [node.name])}
      submitLabel="Accept storage"
      onSubmit={submit}
    >
      <Callout
        tone="bad"
        title="Do this only if the node's disk was replaced"
        text={[
          'If the former file system is only unmounted, mount it instead.',
          `${node.name} will store VMs on the file system that it has now. Holm reports every disk that is not there as missing, and its VM cannot start until you restore or rebuild it.`,
          'A VM with `--disk-loss recreate` gets a new disk without its data.',
        ]}
      />
    </FormPanel>
  );
}
