import type { VNode } from 'preact';
import { list, write } from '../api/client';
import type { Image } from '../api/types';
import { useCells } from '../cells/cell-state';
import { useQuery } from '../live/query';
import { everyProject, may, ownsProject } from '../session/session';
import { href, panelHref, panelTarget, param } from '../shell/router';
import { holm } from '../text/command';
import { bytes, listed } from '../text/units';
import { DeletePanel } from '../widgets/delete-panel';
import { ButtonLink, CreateLink, Empty, Loaded, Page } from '../widgets/page';
import { Time } from '../widgets/prose';
import { projectColumn, RowAction, Table } from '../widgets/table';
import { DownloadPanel, Downloads } from './downloads';
import { EditImagePanel } from './image-panels';
import { isRelease, kindLabel } from './kinds';
import { PushPanel } from './push-panel';
import { QueuedImages } from './queued-images';
import { UploadPanel } from './upload-panel';

export function ImagesPage(): VNode {
  const query = useQuery('images', (signal) => list('/v1/images', { ...everyProject(), signal }));
  const canChange = may('POST /v1/images');
  const edited = canChange && panelTarget('edit', query.data);
  const cells = useCells().data ?? [];
  const canPush = may('POST /v1/images/{image}/pushes') && cells.length > 0;
  const pushed = canPush && panelTarget('push', query.data);
  const doomed = canChange && panelTarget('delete', query.data);
  return (
    <Page
      title="Images"
      summary="The disks, ISOs and kernels that VMs boot from"
      actions={
        canChange && (
          <>
            <a class="button" href={panelHref('queue')}>
              Queue image
            </a>
            <ButtonLink href={panelHref('upload')} label="Upload image" />
            <CreateLink href={panelHref('download')} label="Download image" />
          </>
        )
      }
    >
      <Loaded query={query}>
        {(images) =>
          images.length === 0 ? (
            <Empty
              icon="image"
              title="No images yet"
              text="Download a Linux distribution, or upload your own disk image or ISO."
            />
          ) : (
            <Table
              label="Images"
              rows={images}
              rowKey={(image) => image.id}
              columns={[
                { title: 'Name', cell: (image) => <span class="name">{image.name}</span> },
                projectColumn(images),
                { title: 'Kind', cell: kindLabel },
                { title: 'Shared', cell: (image) => (image.shared ? 'With all projects' : 'No') },
                { title: 'File size', cell: (image) => bytes(image.size_bytes) },
                {
                  title: 'Stored on',
                  cell: (image) =>
                    listed(
                      image.holders.map((node) => node.name),
                      4,
                    ),
                },
                { title: 'Imported', cell: (image) => <Time at={image.created_at} /> },
                canChange && { title: '', cell: (image) => <Actions image={image} canPush={canPush} /> },
              ]}
            />
          )
        }
      </Loaded>
      {canChange && <Downloads />}
      <QueuedImages />
      {canChange && param('do') === 'download' && <DownloadPanel />}
      {pushed && <PushPanel image={pushed} cells={cells} />}
      {canChange && param('do') === 'upload' && <UploadPanel />}
      {edited && <EditImagePanel key={edited.id} image={edited} />}
      {doomed && (
        <DeletePanel
          noun="image"
          name={doomed.name}
          cost={`This permanently removes ${bytes(doomed.size_bytes)} from every node. To use the image again, you must upload it again.`}
          command={holm('image delete', [doomed.name], { project: doomed.project })}
          request={() => write('delete', '/v1/images/{image}', { path: { image: doomed.id }, project: doomed.project })}
        />
      )}
    </Page>
  );
}

function Actions({ image, canPush }: { image: Image; canPush: boolean }): VNode {
  const { id, name, project } = image;
  const create = href(['vms'], { do: 'create', on: name, project: project === 'default' ? undefined : project });
  return (
    <>
      {!isRelease(image) && (
        <a class="button small" href={create} aria-label={`Create VM from ${name}`}>
          Create VM
        </a>
      )}
      {canPush && <RowAction verb="Send to cells" name={name} href={panelHref('push', id)} />}
      {ownsProject(project) && <RowAction verb="Edit" name={name} href={panelHref('edit', id)} />}
      {ownsProject(project) && <RowAction verb="Delete" name={name} href={panelHref('delete', id)} />}
    </>
  );
}
