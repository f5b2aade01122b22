import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { read, write } from '../api/client';
import type { SsoGroup } from '../api/types';
import { useQuery } from '../live/query';
import { notify } from '../shell/notices';
import { panelHref, param } from '../shell/router';
import { holm } from '../text/command';
import { Callout } from '../widgets/callout';
import { DeletePanel } from '../widgets/delete-panel';
import { TextField } from '../widgets/fields';
import { ButtonLink, Loaded, Section } from '../widgets/page';
import { FormPanel } from '../widgets/panel';
import { Prose } from '../widgets/prose';
import { RowAction, Table } from '../widgets/table';
import { grantColumns, useGrantForm } from './grant';

export function SsoGroups(): VNode {
  const query = useQuery('sso-groups', async (signal) => (await read('/v1/sso/groups', { signal })).items);
  const chosen = query.data?.find(({ name }) => name === param('on'));
  return (
    <Section title="Groups" actions={<ButtonLink href={panelHref('set-group')} label="Add group" />}>
      <Loaded query={query}>
        {(groups) =>
          groups.length === 0 ? (
            <p class="muted">Single sign-on admits only the members of the provider's groups that you add here.</p>
          ) : (
            <Table<SsoGroup>
              label="Groups"
              rows={groups}
              rowKey={({ name }) => name}
              columns={[
                {
                  title: 'Name',
                  cell: ({ name, warnings }) => (
                    <>
                      <span class="name">{name}</span>
                      {warnings?.map((warning) => (
                        <p key={warning} class="warn toned">
                          <Prose text={warning} />
                        </p>
                      ))}
                    </>
                  ),
                },
                ...grantColumns(groups),
                {
                  title: '',
                  cell: ({ name }) => (
                    <>
                      <RowAction verb="Edit" name={`group ${name}`} href={panelHref('set-group', name)} />
                      <RowAction verb="Delete" name={`group ${name}`} href={panelHref('delete-group', name)} />
                    </>
                  ),
                },
              ]}
            />
          )
        }
      </Loaded>
      {query.data && param('do') === 'set-group' && <GroupPanel group={chosen} all={query.data} />}
      {chosen && param('do') === 'delete-group' && (
        <DeletePanel
          noun="group"
          name={chosen.name}
          cost="Its members lose these rights at once. Members without another group are signed out. The group remains at the provider."
          command={holm('access group delete', [chosen.name])}
          request={() => write('delete', '/v1/sso/groups/{group}', { path: { group: chosen.name } })}
        />
      )}
    </Section>
  );
}

function GroupPanel({ group, all }: { group?: SsoGroup; all: SsoGroup[] }): VNode {
  const [typed, setTyped] = useState('');
  const name = group?.name ?? typed.trim();
  const grant = useGrantForm(group);

  async function submit(): Promise<undefined> {
    const { warnings } = await write('put', '/v1/sso/groups/{group}', { path: { group: name }, body: grant.body });
    notify(`Saved the rights of ${name}.`, warnings);
  }

  return (
    <FormPanel
      title={group ? `Edit group ${name}` : 'Add group'}
      command={holm('access group set', [name || 'GROUP'], grant.options)}
      submitLabel="Save"
      isBlocked={!name}
      onSubmit={submit}
    >
      {!group && (
        <TextField
          label="Name"
          value={typed}
          onChange={setTyped}
          isFirst
          help="The name or id of the group, exactly as the provider sends it."
        />
      )}
      {grant.fields}
      {all.some((one) => one.name === name) && (
        <Callout tone="warn" text="This replaces the rights of the group, also for members who are signed in." />
      )}
    </FormPanel>
  );
}
