import type { VNode } from 'preact';
import { list, write } from '../api/client';
import { useQuery } from '../live/query';
import { may } from '../session/session';
import { panelHref, panelTarget, param } from '../shell/router';
import { holm } from '../text/command';
import { gibibytes, mebibytes } from '../text/units';
import { DeletePanel } from '../widgets/delete-panel';
import { CreateLink, Empty, Loaded, Page } from '../widgets/page';
import { RowAction, Table } from '../widgets/table';
import { CreateFlavorPanel, EditFlavorPanel } from './flavor-panels';

export function FlavorsPage(): VNode {
  const query = useQuery('flavors', (signal) => list('/v1/flavors', { signal }));
  const canChange = may('POST /v1/flavors');
  const [edited, doomed] = ['edit', 'delete'].map((form) => canChange && panelTarget(form, query.data));
  return (
    <Page
      title="Flavors"
      summary="Named sizes for new VMs"
      actions={canChange && <CreateLink href={panelHref('create')} label="Create flavor" />}
    >
      <Loaded query={query}>
        {(flavors) =>
          flavors.length === 0 ? (
            <Empty
              icon="sizes"
              title="No flavors"
              text="Flavors are optional. Without one, you enter the sizes of each new VM."
            />
          ) : (
            <Table
              label="Flavors"
              rows={flavors}
              rowKey={({ id }) => id}
              columns={[
                { title: 'Name', cell: ({ name }) => <span class="name">{name}</span> },
                { title: 'vCPUs', cell: ({ vcpus }) => vcpus },
                { title: 'Memory', cell: ({ memory_mib }) => mebibytes(memory_mib) },
                { title: 'Disk', cell: ({ disk_gib }) => (disk_gib > 0 ? gibibytes(disk_gib) : 'None') },
                {
                  title: 'Extra specs',
                  cell: ({ extra_specs }) =>
                    Object.entries(extra_specs).map(([key, value]) => (
                      <p key={key} class="mono">
                        {key}={value}
                      </p>
                    )),
                },
                canChange && {
                  title: '',
                  cell: ({ id, name }) => (
                    <>
                      <RowAction verb="Edit" name={name} href={panelHref('edit', id)} />
                      <RowAction verb="Delete" name={name} href={panelHref('delete', id)} />
                    </>
                  ),
                },
              ]}
            />
          )
        }
      </Loaded>
      {canChange && param('do') === 'create' && <CreateFlavorPanel />}
      {edited && <EditFlavorPanel key={edited.id} flavor={edited} />}
      {doomed && (
        <DeletePanel
          noun="flavor"
          name={doomed.name}
          cost="New VMs can no longer use this flavor. Existing VMs keep their sizes."
          command={holm('flavor delete', [doomed.name])}
          request={() => write('delete', '/v1/flavors/{flavor}', { path: { flavor: doomed.id } })}
        />
      )}
    </Page>
  );
}
