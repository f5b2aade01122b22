import type { VNode } from 'preact';
import { list } from '../api/client';
import type { Volume } from '../api/types';
import { useQuery } from '../live/query';
import { everyProject, may } from '../session/session';
import { href, panelHref, panelTarget, param } from '../shell/router';
import { gibibytes } from '../text/units';
import { Badge, type Status, type Tone } from '../widgets/badge';
import { CreateLink, Empty, Loaded, Page } from '../widgets/page';
import { Prose } from '../widgets/prose';
import { projectColumn, RowAction, Table } from '../widgets/table';
import { CreateVolumePanel, DeleteVolumePanel, GrowVolumePanel, VolumeBackupPanel } from './volume-panels';

const TONES: Record<string, Tone> = { available: 'neutral', 'in-use': 'good', missing: 'bad', lost: 'bad' };

function volumeStatus({ status = 'available', node_up }: Volume): Status {
  return node_up === false ? { label: 'unreachable', tone: 'bad' } : { label: status, tone: TONES[status] ?? 'info' };
}

/** Shared volumes are registered and removed with the `holm` command. */
function isDeletable({ kind, vms, status }: Volume): boolean {
  return kind === 'local' && vms.length === 0 && status !== 'deleting';
}

export function VolumesPage(): VNode {
  const query = useQuery('volumes', (signal) => list('/v1/volumes', { ...everyProject(), signal }));
  const canChange = may('POST /v1/volumes');
  const grown = canChange && panelTarget('grow', query.data);
  const toggled = canChange && panelTarget('backup', query.data);
  const doomed = canChange && panelTarget('delete', query.data);
  return (
    <Page
      title="Volumes"
      summary="Additional disks, which are kept when their VM is deleted"
      actions={canChange && <CreateLink href={panelHref('create')} label="Create volume" />}
    >
      <Loaded query={query}>
        {(volumes) =>
          volumes.length === 0 ? (
            <Empty
              icon="volume"
              title="No volumes yet"
              text="Create a volume, and then attach it on the Disks tab of a VM."
            />
          ) : (
            <Table
              label="Volumes"
              rows={volumes}
              rowKey={(volume) => volume.id}
              columns={[
                { title: 'Name', cell: (volume) => <span class="name">{volume.name}</span> },
                projectColumn(volumes),
                {
                  title: 'Status',
                  cell: (volume) => (
                    <>
                      <Badge {...volumeStatus(volume)} />
                      {volume.no_backup && <p class="muted">Left out of backups</p>}
                      {volume.problem && (
                        <p>
                          <Prose text={volume.problem} />
                        </p>
                      )}
                    </>
                  ),
                },
                { title: 'Size', cell: ({ size_gib }) => size_gib && gibibytes(size_gib) },
                {
                  title: 'Stored on',
                  cell: ({ path, node, copies }) =>
                    path ? (
                      <span class="mono">{path}</span>
                    ) : (
                      copies?.map((copy) => copy.node).join(', ') || node || <span class="muted">Not placed yet</span>
                    ),
                },
                {
                  title: 'Attached to',
                  cell: ({ vms, project }) =>
                    vms.map((vm) => (
                      <p key={vm}>
                        <a class="name" href={href(['vms', vm.includes('/') ? vm : `${project}/${vm}`, 'disks'])}>
                          {vm}
                        </a>
                      </p>
                    )),
                },
                canChange && {
                  title: '',
                  cell: (volume) => (
                    <>
                      {volume.kind === 'local' && (
                        <RowAction verb="Grow" name={volume.name} href={panelHref('grow', volume.id)} />
                      )}
                      {volume.kind === 'local' && (
                        <RowAction verb="Backup setting" name={volume.name} href={panelHref('backup', volume.id)} />
                      )}
                      {isDeletable(volume) && (
                        <RowAction verb="Delete" name={volume.name} href={panelHref('delete', volume.id)} />
                      )}
                    </>
                  ),
                },
              ]}
            />
          )
        }
      </Loaded>
      {canChange && param('do') === 'create' && <CreateVolumePanel />}
      {grown && <GrowVolumePanel key={grown.id} volume={grown} />}
      {toggled && <VolumeBackupPanel key={toggled.id} volume={toggled} />}
      {doomed && <DeleteVolumePanel key={doomed.id} volume={doomed} />}
    </Page>
  );
}
