import type { VNode } from 'preact';
import { list, read, write } from '../api/client';
import type { Project, Quota } from '../api/types';
import { useQuery } from '../live/query';
import { currentUser, may } from '../session/session';
import { href, panelHref, panelTarget, param } from '../shell/router';
import { holm } from '../text/command';
import { DeletePanel } from '../widgets/delete-panel';
import { Bar } from '../widgets/meter';
import { CreateLink, Loaded, Page } from '../widgets/page';
import { RowAction, Table } from '../widgets/table';
import { ProjectPanel, QuotaPanel } from './project-panels';
import { type QuotaClass, quotaClasses } from './quota-classes';

type Row = Project & { quota?: Quota };

async function readRows(signal: AbortSignal): Promise<Row[]> {
  const { project } = currentUser();
  if (project) {
    const request = { path: { project }, signal };
    return [{ ...(await read('/v1/projects/{project}', request)), quota: await read('/v1/quotas/{project}', request) }];
  }
  const [projects, quotas] = await Promise.all([list('/v1/projects', { signal }), list('/v1/quotas', { signal })]);
  return projects.map((one) => ({ ...one, quota: quotas.find((quota) => quota.project === one.name) }));
}

function Use({ row, of: { key, format } }: { row: Row; of: QuotaClass }): VNode {
  const { used = 0, limit } = row.quota?.classes[key] ?? {};
  if (typeof limit !== 'number') return <>{format(used)}</>;
  const share = limit > 0 ? used / limit : 1;
  return (
    <>
      {format(used)} <span class="muted">of {format(limit)}</span>
      <Bar share={share} tone={share >= 0.9 ? 'warn' : 'good'} />
    </>
  );
}

export function ProjectsPage(): VNode {
  const query = useQuery('projects', readRows);
  const canChange = may('POST /v1/projects');
  const [edited, limited, doomed] = ['edit', 'quota', 'delete'].map(
    (form) => canChange && panelTarget(form, query.data),
  );
  return (
    <Page
      title="Projects"
      summary="Each project has its own VMs, tokens and quota"
      actions={canChange && <CreateLink href={panelHref('create')} label="Create project" />}
    >
      <Loaded query={query}>
        {(rows) => (
          <Table
            label="Projects"
            rows={rows}
            rowKey={({ id }) => id}
            columns={[
              {
                title: 'Name',
                cell: ({ name, description }) => (
                  <>
                    <a class="name" href={href(['vms'], { project: name })}>
                      {name}
                    </a>
                    <p class="muted">{description}</p>
                  </>
                ),
              },
              ...quotaClasses(rows.flatMap(({ quota }) => Object.keys(quota?.classes ?? {}))).map((of) => ({
                title: of.label,
                cell: (row: Row) => <Use row={row} of={of} />,
              })),
              canChange && {
                title: '',
                cell: ({ id, name }) => (
                  <>
                    <RowAction verb="Set quota" name={name} href={panelHref('quota', id)} />
                    <RowAction verb="Edit" name={name} href={panelHref('edit', id)} />
                    {name !== 'default' && <RowAction verb="Delete" name={name} href={panelHref('delete', id)} />}
                  </>
                ),
              },
            ]}
          />
        )}
      </Loaded>
      {canChange && param('do') === 'create' && <ProjectPanel />}
      {edited && <ProjectPanel present={edited} />}
      {limited && <QuotaPanel project={limited.name} classes={limited.quota?.classes ?? {}} />}
      {doomed && (
        <DeletePanel
          noun="project"
          name={doomed.name}
          cost="Holm refuses while the project has VMs, other records, tokens or a quota."
          command={holm('project delete', [doomed.name])}
          request={() => write('delete', '/v1/projects/{project}', { path: { project: doomed.name } })}
        />
      )}
    </Page>
  );
}
