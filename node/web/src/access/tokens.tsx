import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { list, read, write } from '../api/client';
import { Problem } from '../api/problem';
import type { AccessToken } from '../api/types';
import { useQuery } from '../live/query';
import { encodeLogin } from '../session/login';
import { grantsFor } from '../session/rights';
import { currentUser, isLimitedToCells, may } from '../session/session';
import { notify } from '../shell/notices';
import { panelHref, panelTarget, param } from '../shell/router';
import { holm } from '../text/command';
import { listed } from '../text/units';
import { Callout } from '../widgets/callout';
import { Copyable } from '../widgets/copyable';
import { DeletePanel } from '../widgets/delete-panel';
import { type Choice, nameError, SelectField, TextField } from '../widgets/fields';
import { Loaded, Section } from '../widgets/page';
import { FormPanel, InfoPanel } from '../widgets/panel';
import { Age, Time } from '../widgets/prose';
import { RowAction, Table } from '../widgets/table';
import { grantColumns, useGrantForm } from './grant';

/** As many nodes as the `holm` command puts in a login. */
const LOGIN_ENDPOINTS = 5;
const GAPS_SHOWN = 2;
/** The choice of an owner that declares a service. No person can have this name. */
const SERVICE = '/service';

function LastUse({ token: { last_use } }: { token: AccessToken }): VNode {
  if (!last_use) return <>Unknown</>;
  const { at, gaps } = last_use;
  const absent = gaps.length > 0 ? 'Unknown' : 'None recorded';
  return (
    <>
      {at ? <Age at={at} /> : absent}
      {gaps.length > 0 && <p class="muted">Incomplete: {listed(gaps, GAPS_SHOWN)}</p>}
    </>
  );
}

export function Tokens({ fingerprint }: { fingerprint: string }): VNode {
  const [changes, setChanges] = useState(0);
  // Each read requests the last uses from all nodes and cells.
  const query = useQuery(`tokens ${changes}`, (signal) => list('/v1/access-tokens', { signal }), {
    isChangedBy: ({ what }) => /^(access token |person-|sso-)/.test(what),
  });
  // A user who is limited to cells gets no events about tokens.
  const noteChange = (): void => {
    if (isLimitedToCells('GET /v1/access-tokens')) setChanges(changes + 1);
  };
  const doomed = panelTarget('delete-token', query.data);
  const canLink = may('GET /v1/people');
  const linked = canLink && panelTarget('token-owner', query.data);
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
          <Table<AccessToken>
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
              tokens.some(({ person, service }) => person || service) && {
                title: 'Owner',
                cell: ({ person, service }) => (service ? <span class="muted">Service</span> : person),
              },
              ...grantColumns(tokens),
              { title: 'Created by', cell: (token) => token.created_by ?? 'Unknown' },
              { title: 'Last use', cell: (token) => <LastUse token={token} /> },
              { title: 'Expires', cell: (token) => (token.expires_at ? <Time at={token.expires_at} /> : 'Never') },
              {
                title: '',
                cell: ({ id, name, owner }) => (
                  <>
                    {canLink && !owner && (
                      <RowAction verb="Owner" name={`of ${name}`} href={panelHref('token-owner', id)} />
                    )}
                    <RowAction verb="Delete" name={name} href={panelHref('delete-token', id)} />
                  </>
                ),
              },
            ]}
          />
        )}
      </Loaded>
      {param('do') === 'create-token' && <CreateTokenPanel fingerprint={fingerprint} onCreated={noteChange} />}
      {linked && <OwnerPanel token={linked} />}
      {doomed && (
        <DeletePanel
          noun="token"
          name={doomed.name}
          cost={`Every session, console and program that uses this token loses access within seconds. Holm then lists any access that remains.${hasCredentials ? ' Its application credentials are deleted too.' : ''}${ownTokenWarning(doomed)}`}
          command={holm('access token delete', [doomed.name])}
          request={async () => {
            const deleted = await write('delete', '/v1/access-tokens/{token}', { path: { token: doomed.id } });
            noteChange();
            return deleted;
          }}
        />
      )}
    </Section>
  );
}

/** After single sign-on, the user has the name of their person, which one of their tokens can have too. */
function ownTokenWarning({ name, person }: AccessToken): string {
  if (name !== currentUser().name) return '';
  return currentUser().person && (person ?? name) === name
    ? ' If you signed in with this token, you will be signed out.'
    : ' This is your own token, so you will be signed out.';
}

interface OwnerFieldProps {
  value: string;
  onChange: (person: string) => void;
  /** The label of the empty choice, if there is one. */
  unset?: string;
}

function OwnerField({ value, onChange, unset }: OwnerFieldProps): VNode {
  const load = async (signal: AbortSignal) => (may('GET /v1/people') ? list('/v1/people', { signal }) : []);
  const people = useQuery('people', load).data ?? [];
  const first: Choice<string>[] = unset ? [['', unset]] : [];
  const choices = people
    .filter(({ removed_at }) => !removed_at)
    // An option cannot contain `bdi`, so these characters isolate the direction.
    .map(
      ({ name, display_name }): Choice<string> => [name, display_name ? `${name} (\u2068${display_name}\u2069)` : name],
    );
  return (
    <SelectField
      label="Owner"
      value={value}
      onChange={onChange}
      choices={[...first, [SERVICE, 'None, it is a service'], ...choices]}
      help="Removing the owner deletes the token, and a service outlasts its creator. The token gets none of the owner's rights."
    />
  );
}

function OwnerPanel({ token: { id, name, service, ...token } }: { token: AccessToken }): VNode {
  const present = service ? SERVICE : (token.person ?? '');
  const [choice, setChoice] = useState(present);
  const person = choice === SERVICE ? '' : choice;

  async function submit(): Promise<undefined> {
    const saved = await write('patch', '/v1/access-tokens/{token}', { path: { token: id }, body: { person } });
    const unowned = saved.service ? 'is a service' : 'has no owner';
    notify(`The token ${name} ${saved.person ? `belongs to ${saved.person}` : unowned}.`);
  }

  return (
    <FormPanel
      title={`Owner of the token ${name}`}
      command={person ? holm('access person link', [person, name]) : holm('access person unlink', [name])}
      submitLabel="Save"
      isBlocked={choice === present}
      onSubmit={submit}
    >
      <OwnerField value={choice} onChange={setChoice} unset={present ? undefined : 'No owner'} />
    </FormPanel>
  );
}

function CreateTokenPanel({ fingerprint, onCreated }: { fingerprint: string; onCreated: () => void }): VNode {
  const [name, setName] = useState('');
  const grant = useGrantForm({ cells: grantsFor(currentUser(), 'GET /v1/access-tokens')[0]?.cells });
  const [choice, setChoice] = useState('');
  const service = choice === SERVICE;
  const owner = service ? '' : choice;
  const [days, setDays] = useState('');
  const [created, setCreated] = useState<{ login: string; token: string }>();

  async function submit(): Promise<'stay'> {
    const { members } = await read('/v1/cluster');
    const { id, token } = await write('post', '/v1/access-tokens', {
      body: {
        name,
        ...grant.body,
        person: owner || undefined,
        service: service || undefined,
        ttl_s: days ? Number(days) * 86_400 : undefined,
      },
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
    setCreated({ login: encodeLogin({ endpoints, fingerprint, token, project: grant.body.project }), token });
    onCreated();
    return 'stay';
  }

  if (created) {
    return (
      <InfoPanel title={`Login for ${name}`}>
        <Callout
          tone="warn"
          text="Copy this login now. It is not shown again. It works on the sign-in page and with `holm login`."
        />
        <Copyable label="Login" text={created.login} />
        <Copyable label="Short secret" text={created.token} />
        <p class="muted">The short secret also works on the sign-in page, and suits a password manager.</p>
      </InfoPanel>
    );
  }
  return (
    <FormPanel
      title="Create access token"
      command={holm('access token create', [name || 'NAME'], {
        ...grant.options,
        owner,
        service,
        ttl: days && `${days}d`,
      })}
      submitLabel="Create token"
      onSubmit={submit}
    >
      <TextField
        label="Name"
        value={name}
        onChange={setName}
        error={name.includes('@') ? undefined : nameError(name)}
        help="Removing a person also deletes the token that has their name."
        required
        isFirst
      />
      <OwnerField value={choice} onChange={setChoice} unset="The person with this name, or you" />
      {grant.fields}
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
