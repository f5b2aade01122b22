import type { VNode } from 'preact';
import { list } from '../api/client';
import type { TrashItem } from '../api/types';
import { useQuery } from '../live/query';
import { NodeLink } from '../nodes/node-link';
import { everyProject, may } from '../session/session';
import { panelHref, panelTarget, param } from '../shell/router';
import { ChooseSite, OnlyTopHint } from '../shell/site-hints';
import { count, gibibytes, listed } from '../text/units';
import { Badge } from '../widgets/badge';
import { BACKUPS, NextActions } from '../widgets/next-actions';
import { Empty, Loaded, Page } from '../widgets/page';
import { Time } from '../widgets/prose';
import { RowAction, Table } from '../widgets/table';
import { DeleteItemPanel, EmptyTrashPanel } from './delete-panels';
import { newerItem } from './newer';
import { TrashPolicy } from './policy';
import { RestoreItemPanel } from './restore-panel';

const KINDS: Record<string, string> = { vm: 'VM', disks: 'Former disks of a VM', volume: 'Volume' };

const CAUSES: Record<TrashItem['cause'], string> = {
  deleted: 'Deleted',
  rebuilt: 'Replaced by a rebuild',
  restored: 'Replaced by a restore',
  migrated: 'Left by a migration',
  left: 'Left on a former node',
  orphan: 'Deleted as an orphan',
  lost: 'Found without a record',
};

/** No event reports that a node has moved or found the files of an item. */
function refreshMs(items: TrashItem[]): number {
  return items.some((item) => item.status !== 'stored') ? 2000 : 10_000;
}

export function TrashPage(): VNode {
  if (may('GET /v1/trash')) return <OwnTrash />;
  return (
    <Page title="Trash">
      <ChooseSite />
    </Page>
  );
}

function OwnTrash(): VNode {
  const query = useQuery('trash', (signal) => list('/v1/trash', { ...everyProject(), signal }), { refreshMs });
  const items = query.data ?? [];
  const canEmpty = may('DELETE /v1/trash') && items.length > 0;
  const restored = may('POST /v1/trash/{item}/restore') && panelTarget('restore', items);
  const doomed = canEmpty && panelTarget('delete', items);
  return (
    <Page
      title="Trash"
      summary="Deleted and replaced disks, which count against no quota"
      actions={
        canEmpty && (
          <a class="button" href={panelHref('empty')}>
            Empty trash
          </a>
        )
      }
    >
      <OnlyTopHint what="trash" />
      <Loaded query={query}>
        {() =>
          items.length === 0 ? (
            <Empty
              icon="trash"
              title="The trash is empty"
              text="While the trash is on, you can restore deleted VMs, deleted volumes and replaced disks here. For an older VM, look in the backups."
              action={<NextActions actions={[BACKUPS]} />}
            />
          ) : (
            <Items items={items} />
          )
        }
      </Loaded>
      {may('GET /v1/policy') && <TrashPolicy />}
      {restored && <RestoreItemPanel key={restored.id} item={restored} newer={newerItem(restored, items)} />}
      {doomed && <DeleteItemPanel item={doomed} />}
      {canEmpty && param('do') === 'empty' && <EmptyTrashPanel items={items} />}
    </Page>
  );
}

function Items({ items }: { items: TrashItem[] }): VNode {
  return (
    <Table
      label="Trash"
      rows={items}
      rowKey={(item) => item.id}
      columns={[
        {
          title: 'Name',
          cell: (item) => (
            <>
              <span class="name">{item.name}</span> {newerItem(item, items) && <Badge label="older copy" tone="warn" />}
              <p class="muted">{contentsOf(item)}</p>
            </>
          ),
        },
        items.some((item) => item.project !== 'default') && {
          title: 'Project',
          cell: ({ project }) => project || <span class="muted">Unknown</span>,
        },
        {
          title: 'Cause',
          cell: ({ cause, created_at }) => (
            <>
              {CAUSES[cause]}
              <p class="muted">
                <Time at={created_at} />
              </p>
            </>
          ),
        },
        { title: 'Size', cell: (item) => gibibytes(item.size_gib) },
        { title: 'Node', cell: (item) => <NodeLink name={item.node} /> },
        {
          title: 'Kept until',
          cell: ({ status, expires_at, held_by_rollout }) => {
            if (status !== 'stored') return <Badge label={status} tone="info" />;
            if (held_by_rollout) return `After rollout ${held_by_rollout}`;
            return expires_at ? <Time at={expires_at} /> : 'You delete it';
          },
        },
        may('POST /v1/trash/{item}/restore') && {
          title: '',
          cell: ({ id, name, status }) => (
            <>
              {status === 'stored' && <RowAction verb="Restore" name={name} href={panelHref('restore', id)} />}
              {status !== 'restoring' && may('DELETE /v1/trash') && (
                <RowAction verb="Delete" name={name} href={panelHref('delete', id)} />
              )}
            </>
          ),
        },
      ]}
    />
  );
}

function contentsOf({ kind, name, volumes, snapshots }: TrashItem): string {
  const isOnlyVolume = kind === 'volume' && volumes.length === 1 && volumes[0] === name;
  return [
    KINDS[kind] ?? kind,
    volumes.length > 0 && !isOnlyVolume && `${count(volumes.length, 'volume')}: ${listed(volumes, 3)}`,
    snapshots.length > 0 && count(snapshots.length, 'snapshot'),
  ]
    .filter(Boolean)
    .join(' · ');
}
