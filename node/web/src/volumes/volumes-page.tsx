import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { list, write } from '../api/client';
import type { Volume } from '../api/types';
import { useQuery } from '../live/query';
import { everyProject, homeProject, may } from '../session/session';
import { notify } from '../shell/notices';
import { href, panelHref, panelTarget, param } from '../shell/router';
import { holm } from '../text/command';
import { gibibytes } from '../text/units';
import { PurgeField } from '../trash/purge-field';
import { deletionNotice, deletionText, useTrashMs } from '../trash/retention';
import { Badge, type Status, type Tone } from '../widgets/badge';
import { Callout } from '../widgets/callout';
import { NameField, TextField } from '../widgets/fields';
import { CreateLink, Empty, Loaded, Page } from '../widgets/page';
import { FormPanel } from '../widgets/panel';
import { ProjectField } from '../widgets/project-field';
import { Prose } from '../widgets/prose';
import { projectColumn, RowAction, Table } from '../widgets/table';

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
                  cell: (volume) =>
                    isDeletable(volume) && (
                      <RowAction verb="Delete" name={volume.name} href={panelHref('delete', volume.id)} />
                    ),
                },
              ]}
            />
          )
        }
      </Loaded>
      {canChange && param('do') === 'create' && <CreateVolumePanel />}
      {doomed && <DeleteVolumePanel key={doomed.id} volume={doomed} />}
    </Page>
  );
}

function CreateVolumePanel(): VNode {
  const [name, setName] = useState('');
  const [sizeGib, setSizeGib] = useState('10');
  const [project, setProject] = useState(homeProject());

  async function submit(): Promise<undefined> {
    await write('post', '/v1/volumes', { project, body: { name, size_gib: Number(sizeGib) } });
    notify(`Created volume ${name}.`);
  }

  return (
    <FormPanel
      title="Create volume"
      command={holm('volume create', [name || 'NAME'], { size: sizeGib ? `${sizeGib}G` : 'SIZE', project })}
      submitLabel="Create volume"
      onSubmit={submit}
    >
      <NameField value={name} onChange={setName} />
      <ProjectField value={project} onChange={setProject} />
      <TextField
        label="Size (GiB)"
        type="number"
        min={1}
        required
        value={sizeGib}
        onChange={setSizeGib}
        help="The volume is stored on the node of the first VM that you attach it to."
      />
    </FormPanel>
  );
}

function DeleteVolumePanel({ volume: { id, name, project, size_gib, node, copies } }: { volume: Volume }): VNode {
  const [isPurged, setPurged] = useState(false);
  const trashMs = useTrashMs();
  const isPlaced = Boolean(node || copies?.length);

  async function submit(): Promise<undefined> {
    const { warnings, trash_ms } = await write('delete', '/v1/volumes/{volume}', {
      path: { volume: id },
      query: { delete_data: true, purge: isPurged || undefined },
      project,
    });
    notify(deletionNotice(`Deleting volume ${name}.`, trash_ms), warnings);
  }

  return (
    <FormPanel
      title={`Delete volume ${name}?`}
      isConfirmation
      isDestructive
      command={holm('volume delete', [name], { 'delete-data': true, purge: isPurged, project })}
      submitLabel="Delete volume"
      onSubmit={submit}
    >
      <Callout
        tone="bad"
        text={
          isPlaced
            ? deletionText(`this volume of ${gibibytes(size_gib ?? 0)}`, trashMs, isPurged)
            : 'No node stores data for this volume, so it does not go to the trash.'
        }
      />
      {isPlaced && trashMs !== 0 && <PurgeField value={isPurged} onChange={setPurged} />}
    </FormPanel>
  );
}
