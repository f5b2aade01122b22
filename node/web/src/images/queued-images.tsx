import type { VNode } from 'preact';
import { list, write } from '../api/client';
import type { QueuedImage } from '../api/types';
import { useQuery } from '../live/query';
import { everyProject, may, ownsProject } from '../session/session';
import { panelHref, panelTarget, param } from '../shell/router';
import { holm } from '../text/command';
import { DeletePanel } from '../widgets/delete-panel';
import { Loaded, Section } from '../widgets/page';
import { Time } from '../widgets/prose';
import { projectColumn, RowAction, Table } from '../widgets/table';
import { EditImagePanel, QueueImagePanel } from './image-panels';
import { UploadPanel } from './upload-panel';

/** Images whose file has not arrived. Most clusters have none, and the section is then left out. */
export function QueuedImages(): VNode {
  const query = useQuery('queued-images', (signal) => list('/v1/queued-images', { ...everyProject(), signal }));
  const canChange = may('POST /v1/queued-images');
  const completed = canChange && panelTarget('upload-queued', query.data);
  const edited = canChange && panelTarget('edit-queued', query.data);
  const doomed = canChange && panelTarget('delete-queued', query.data);
  return (
    <>
      {Boolean(query.data?.length || query.problem) && (
        <Section title="Queued images">
          <p class="muted">These images have no file yet, so VMs cannot boot from them.</p>
          <Loaded query={query}>
            {(images) => (
              <Table
                label="Queued images"
                rows={images}
                rowKey={(image) => image.id}
                columns={[
                  { title: 'Name', cell: (image) => <span class="name">{image.name}</span> },
                  projectColumn(images),
                  { title: 'Queued', cell: (image) => <Time at={image.created_at} /> },
                  canChange && { title: '', cell: (image) => ownsProject(image.project) && <Actions image={image} /> },
                ]}
              />
            )}
          </Loaded>
        </Section>
      )}
      {canChange && param('do') === 'queue' && <QueueImagePanel />}
      {completed && <UploadPanel key={completed.id} queued={completed} />}
      {edited && <EditImagePanel key={edited.id} image={edited} isQueued />}
      {doomed && (
        <DeletePanel
          noun="queued image"
          name={doomed.name}
          cost="This removes its id and its properties. A program that is about to upload its file may fail."
          command={holm('image delete', [doomed.name], { project: doomed.project })}
          request={() =>
            write('delete', '/v1/queued-images/{image}', { path: { image: doomed.id }, project: doomed.project })
          }
        />
      )}
    </>
  );
}

function Actions({ image: { id, name } }: { image: QueuedImage }): VNode {
  return (
    <>
      <RowAction verb="Upload" name={name} href={panelHref('upload-queued', id)} />
      <RowAction verb="Edit" name={name} href={panelHref('edit-queued', id)} />
      <RowAction verb="Delete" name={name} href={panelHref('delete-queued', id)} />
    </>
  );
}
