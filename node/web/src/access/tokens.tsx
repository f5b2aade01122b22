import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { list, read, write } from '../api/client';
import { Problem } from '../api/problem';
import type { AccessRole } from '../api/types';
import { useQuery } from '../live/query';
import { encodeLogin } from '../session/login';
import { currentUser } from '../session/session';
import { panelHref, panelTarget, param } from '../shell/router';
import { holm } from '../text/command';
import { Callout } from '../widgets/callout';
import { Copyable } from '../widgets/copyable';
import { DeletePanel } from '../widgets/delete-panel';
import { choicesOf, NameField, SelectField } from '../widgets/fields';
import { Loaded, Section } from '../widgets/page';
import { FormPanel, InfoPanel } from '../widgets/panel';
import { Time } from '../widgets/prose';
import { RowAction, Table } from '../widgets/table';

/** As many nodes as the `holm` command puts in a login. */
const LOGIN_ENDPOINTS = 5;

const ROLES: Record<AccessRole, string> = {
  reader: 'Can view everything except tokens and the audit log.',
  operator: 'Can also change VMs, images, volumes and networks, and use consoles.',
  administrator: 'Can do everything, including changes to nodes and tokens.',
};

export function Tokens({ fingerprint }: { fingerprint: string }): VNode {
  const query = useQuery('tokens', (signal) => list('/v1/access-tokens', { signal }));
  const doomed = panelTarget('delete-token', query.data);
  const hasCredentials = doomed && query.data?.some((token) => token.owner === doomed.name);
  return (
    <Section
      title="Access tokens"
      actions={
        <a class="button" href={panelHref('create-token')}>
          Create token
        </a>
      }
    >
      <Loaded query={query}>
        {(tokens) => (
          <Table
            label="Access tokens"
            rows={tokens}
            rowKey={(token) => token.id}
            columns={[
              {
                title: 'Name',
                cell: ({ name, owner }) => (
                  <>
                    <span class="name">{name}</span>
                    {owner && <span class="muted"> application credential of {owner}</span>}
                  </>
                ),
              },
              { title: 'Role', cell: (token) => token.role },
              { title: 'Project', cell: (token) => token.project ?? 'All' },
              { title: 'Expires', cell: (token) => (token.expires_at ? <Time at={token.expires_at} /> : 'Never') },
              {
                title: '',
                cell: ({ id, name }) => <RowAction verb="Delete" name={name} href={panelHref('delete-token', id)} />,
              },
            ]}
          />
        )}
      </Loaded>
      {param('do') === 'create-token' && <CreateTokenPanel fingerprint={fingerprint} />}
      {doomed && (
        <DeletePanel
          noun="token"
          name={doomed.name}
          cost={`Every session, console and program that uses this token loses access within seconds.${hasCredentials ? ' Its application credentials are deleted too.' : ''}${doomed.name === currentUser().name ? ' This is your own token, so you will be signed out.' : ''}`}
          command={holm('access token delete', [doomed.name])}
          request={() => write('delete', '/v1/access-tokens/{token}', { path: { token: doomed.id } })}
        />
      )}
    </Section>
  );
}

function CreateTokenPanel({ fingerprint }: { fingerprint: string }): VNode {
  const projects = useQuery('projects', (signal) => list('/v1/projects', { signal }));
  const [name, setName] = useState('');
  const [role, setRole] = useState<AccessRole>('reader');
  const [chosenProject, setProject] = useState('');
  const [days, setDays] = useState('');
  const [login, setLogin] = useState<string>();
  const project = (role !== 'administrator' && chosenProject) || undefined;

  // In a list, `default` is not left out of the command. Here it is a limit, and not the default.
  const limit = project && [project];

  async function submit(): Promise<'stay'> {
    const { members } = await read('/v1/cluster');
    const { id, token } = await write('post', '/v1/access-tokens', {
      body: { name, role, project, ttl_s: days ? Number(days) * 86_400 : undefined },
    });
    if (!token) {
      // Only the first response has the secret, and this was a repeated one.
      await write('delete', '/v1/access-tokens/{token}', { path: { token: id } });
      throw new Problem(
        'in_page',
        'The response with the token was lost, so the token was deleted.',
        'Create it again.',
      );
    }
    const votersFirst = members.toSorted((a, b) => Number(a.role === 'learner') - Number(b.role === 'learner'));
    const endpoints = votersFirst.slice(0, LOGIN_ENDPOINTS).map((member) => `https://${member.api_addr}`);
    setLogin(encodeLogin({ endpoints, fingerprint, token, project }));
    return 'stay';
  }

  if (login) {
    return (
      <InfoPanel title={`Login for ${name}`}>
        <Callout
          tone="warn"
          text="Copy this login now. It is not shown again. It works on the sign-in page and with `holm login`."
        />
        <Copyable label="Login" text={login} />
      </InfoPanel>
    );
  }
  return (
    <FormPanel
      title="Create access token"
      command={holm('access token create', [name || 'NAME'], { role, project: limit, ttl: days && `${days}d` })}
      submitLabel="Create token"
      onSubmit={submit}
    >
      <NameField value={name} onChange={setName} />
      <SelectField
        label="Role"
        value={role}
        onChange={(chosen) => setRole(chosen as AccessRole)}
        choices={choicesOf(Object.keys(ROLES))}
        help={ROLES[role]}
      />
      {role !== 'administrator' && (
        <SelectField
          label="Project"
          value={chosenProject}
          onChange={setProject}
          choices={[['', 'All projects'], ...choicesOf(projects.data?.map((one) => one.name) ?? [])]}
        />
      )}
      <SelectField
        label="Expires"
        value={days}
        onChange={setDays}
        choices={[
          ['', 'Never'],
          ['1', 'In one day'],
          ['30', 'In 30 days'],
          ['365', 'In one year'],
        ]}
      />
    </FormPanel>
  );
}
