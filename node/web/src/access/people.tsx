import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { list, write } from '../api/client';
import type { Person } from '../api/types';
import { useQuery } from '../live/query';
import { currentUser } from '../session/session';
import { notify, notifyFailure } from '../shell/notices';
import { panelHref, panelTarget, param } from '../shell/router';
import { holm } from '../text/command';
import { grantText } from '../text/grants';
import { Badge } from '../widgets/badge';
import { Callout } from '../widgets/callout';
import { ConfirmPanel } from '../widgets/confirm-panel';
import { SelectField, TextField } from '../widgets/fields';
import { ButtonLink, Loaded, Section } from '../widgets/page';
import { FormPanel } from '../widgets/panel';
import { Time } from '../widgets/prose';
import { SearchedTable } from '../widgets/searched-table';
import { RowAction } from '../widgets/table';
import { PersonName } from './person-name';

/** A sign-in causes no event. */
const REFRESH_MS = 30_000;

export function People(): VNode {
  const query = useQuery('people', (signal) => list('/v1/people', { signal }), { refreshMs: () => REFRESH_MS });
  const edited = panelTarget('edit-person', query.data);
  const returning = panelTarget('readmit-person', query.data);
  return (
    <Section
      title="Accounts"
      actions={
        <>
          <ButtonLink href={panelHref('add-person')} label="Add a person" />
          <ButtonLink href={panelHref('remove-person')} label="Remove a person" />
        </>
      }
    >
      <Loaded query={query}>
        {(people) =>
          people.length > 0 ? (
            <PeopleTable people={people} />
          ) : (
            <p class="muted">People appear here after their first single sign-on, or when you add them.</p>
          )
        }
      </Loaded>
      {param('do') === 'add-person' && <PersonPanel />}
      {edited && <PersonPanel person={edited} />}
      {param('do') === 'remove-person' && <RemovePanel chosen={param('on')} people={query.data} />}
      {returning && (
        <ConfirmPanel
          action={`Readmit ${returning.name}`}
          command={holm('access person readmit', [returning.name])}
          notice={`Readmitted ${returning.name}.`}
          request={() => write('post', '/v1/people/{person}/readmit', { path: { person: returning.name } })}
        >
          <p>This person can sign in again with the rights of their groups. Deleted tokens do not return.</p>
        </ConfirmPanel>
      )}
    </Section>
  );
}

function PeopleTable({ people }: { people: Person[] }): VNode {
  return (
    <SearchedTable<Person>
      label="People"
      rows={people}
      rowKey={({ id }) => id}
      searchText={({ name, display_name, email, groups, tokens = [] }) =>
        [name, display_name, email, ...groups, ...tokens].join(' ')
      }
      columns={[
        {
          title: 'Name',
          cell: ({ name, display_name, email, removed_at }) => (
            <>
              <PersonName name={name} display_name={display_name} />{' '}
              {removed_at && <Badge label="removed" tone="warn" />}
              {email && email !== name && <p class="muted">{email}</p>}
            </>
          ),
        },
        { title: 'Groups', cell: ({ groups }) => groups.join(', ') },
        { title: 'Rights', cell: (person) => <Rights person={person} /> },
        { title: 'Tokens', cell: ({ tokens }) => tokens?.join(', ') },
        { title: 'Last sign-in', cell: ({ signed_in_at }) => signed_in_at && <Time at={signed_in_at} /> },
        {
          title: '',
          cell: ({ id, name, removed_at }) =>
            removed_at ? (
              <RowAction verb="Readmit" name={name} href={panelHref('readmit-person', id)} />
            ) : (
              <>
                <RowAction verb="Edit" name={name} href={panelHref('edit-person', id)} />
                <RowAction verb="Remove" name={name} href={panelHref('remove-person', name)} />
              </>
            ),
        },
      ]}
    />
  );
}

/** An older cell reports only one grant. */
function Rights({ person: { grants, role, project, cells } }: { person: Person }): VNode {
  const texts = (grants ?? (role ? [{ role, project, cells }] : [])).map(grantText);
  return <>{texts.length > 0 ? texts.map((text) => <p key={text}>{text}</p>) : 'None'}</>;
}

function PersonPanel({ person }: { person?: Person }): VNode {
  const [typed, setTyped] = useState('');
  const present = person?.display_name ?? '';
  const [shown, setShown] = useState(present);
  const name = person?.name ?? typed.trim();
  // An unchanged name may be the provider's, which must continue to follow the provider.
  const display_name = shown.trim() === present ? undefined : shown.trim();

  async function submit(): Promise<undefined> {
    await write('put', '/v1/people/{person}', { path: { person: name }, body: { display_name } });
    notify(`Saved ${name}.`);
  }

  const command = holm('access person set', [name || 'NAME'], {
    'display-name': display_name === undefined ? undefined : [display_name],
  });
  return (
    <FormPanel title={person ? `Edit ${name}` : 'Add a person'} command={command} submitLabel="Save" onSubmit={submit}>
      {!person && (
        <TextField
          label="Name"
          value={typed}
          onChange={setTyped}
          required
          isFirst
          help="If this is an email address, the first single sign-on with that verified address is this person."
        />
      )}
      <TextField
        label="Display name"
        value={shown}
        onChange={setShown}
        isFirst={Boolean(person)}
        help="In any script. Leave this empty to use the name from the provider."
      />
      {!person && <p>A person can own tokens. Adding one gives no rights.</p>}
    </FormPanel>
  );
}

type Unowned = '' | 'delete' | 'keep';

async function remove(name: string, unowned: Unowned): Promise<undefined> {
  const query = { unowned_tokens: unowned || undefined };
  const reply = await write('delete', '/v1/people/{person}', { path: { person: name }, query, skipsWait: true });
  const { ended = [], remaining = [], unconfirmed = [], warnings = [] } = reply;
  const person = reply.name ?? name;
  const summary = ended.length > 0 ? `This has ended ${new Intl.ListFormat('en-GB').format(ended)}.` : '';
  const open = [...remaining, ...unconfirmed];
  if (open.length === 0) notify(`Removed ${person}. ${summary}`, warnings);
  else {
    const others = warnings.filter((warning) => !open.includes(warning));
    const verdict = remaining.length > 0 ? 'probably still has access' : 'may still have access in a cell';
    notifyFailure(`${person} ${verdict}.`, ...open, ...others, summary);
  }
}

/** A person who only has a token is not in the list, so the user can type a name. */
function RemovePanel({ chosen, people }: { chosen: string; people?: Person[] }): VNode {
  const [typed, setTyped] = useState('');
  const [unowned, setUnowned] = useState<Unowned>('');
  const name = chosen || typed.trim();
  const self = people?.find(({ id }) => id === currentUser().person);
  const isSelf = [currentUser().name, self?.name, ...(self?.tokens ?? [])].includes(name);
  return (
    <ConfirmPanel
      action={`Remove ${name || 'a person'}`}
      isDestructive
      isBlocked={!name}
      command={holm('access person remove', [name || 'NAME'], {
        'delete-tokens': unowned === 'delete',
        'keep-as-services': unowned === 'keep',
      })}
      request={() => remove(name, unowned)}
    >
      {!chosen && (
        <TextField
          label="Name"
          value={typed}
          onChange={setTyped}
          isFirst
          help="The name of the person or of a token that has no owner."
        />
      )}
      <SelectField<Unowned>
        label="Tokens that they created and that have no owner"
        value={unowned}
        onChange={setUnowned}
        choices={[
          ['', 'Refuse the removal, and list them'],
          ['delete', 'Delete them'],
          ['keep', 'Keep them as services'],
        ]}
      />
      <Callout
        tone="bad"
        text={[
          "This ends the person's sessions and consoles, and deletes their tokens and the token with their name. They cannot sign in until you readmit them. Holm then lists any access that remains.",
          isSelf && 'You are removing yourself, so you will be signed out.',
        ]}
      />
    </ConfirmPanel>
  );
}
