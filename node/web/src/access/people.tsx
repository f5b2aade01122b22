import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { list, write } from '../api/client';
import type { Person } from '../api/types';
import { useQuery } from '../live/query';
import { currentUser } from '../session/session';
import { panelHref, panelTarget, param } from '../shell/router';
import { holm } from '../text/command';
import { Badge } from '../widgets/badge';
import { Callout } from '../widgets/callout';
import { ConfirmPanel } from '../widgets/confirm-panel';
import { TextField } from '../widgets/fields';
import { ButtonLink, Loaded, Section } from '../widgets/page';
import { Time } from '../widgets/prose';
import { SearchedTable } from '../widgets/searched-table';
import { RowAction } from '../widgets/table';
import { grantColumns } from './grant';

/** A sign-in causes no event. */
const REFRESH_MS = 30_000;

export function People(): VNode {
  const query = useQuery('people', (signal) => list('/v1/people', { signal }), { refreshMs: () => REFRESH_MS });
  const returning = panelTarget('readmit-person', query.data);
  return (
    <Section title="Accounts" actions={<ButtonLink href={panelHref('remove-person')} label="Remove a person" />}>
      <Loaded query={query}>
        {(people) =>
          people.length > 0 ? (
            <PeopleTable people={people} />
          ) : (
            <p class="muted">People appear here after their first single sign-on.</p>
          )
        }
      </Loaded>
      {param('do') === 'remove-person' && <RemovePanel chosen={param('on')} />}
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
      searchText={({ name, email, groups }) => [name, email, ...groups].join(' ')}
      columns={[
        {
          title: 'Name',
          cell: ({ name, email, removed_at }) => (
            <>
              <span class="name">{name}</span> {removed_at && <Badge label="removed" tone="warn" />}
              {email && email !== name && <p class="muted">{email}</p>}
            </>
          ),
        },
        { title: 'Groups', cell: ({ groups }) => groups.join(', ') },
        ...grantColumns(people),
        { title: 'Last sign-in', cell: ({ signed_in_at }) => signed_in_at && <Time at={signed_in_at} /> },
        {
          title: '',
          cell: ({ id, name, removed_at }) =>
            removed_at ? (
              <RowAction verb="Readmit" name={name} href={panelHref('readmit-person', id)} />
            ) : (
              <RowAction verb="Remove" name={name} href={panelHref('remove-person', name)} />
            ),
        },
      ]}
    />
  );
}

/** A person who only has a token is not in the list, so the user can type a name. */
function RemovePanel({ chosen }: { chosen: string }): VNode {
  const [typed, setTyped] = useState('');
  const name = chosen || typed.trim();
  return (
    <ConfirmPanel
      action={`Remove ${name || 'a person'}`}
      isDestructive
      isBlocked={!name}
      command={holm('access person remove', [name || 'NAME'])}
      notice={`Removed ${name}.`}
      request={() => write('delete', '/v1/people/{person}', { path: { person: name } })}
    >
      {!chosen && (
        <TextField
          label="Name"
          value={typed}
          onChange={setTyped}
          isFirst
          help="The name of the person or of their token."
        />
      )}
      <Callout
        tone="bad"
        text={[
          "This ends the person's sessions and consoles, and deletes the token with their name. They cannot sign in until you readmit them. Holm then lists any access that remains.",
          name === currentUser().name && 'You are removing yourself, so you will be signed out.',
        ]}
      />
    </ConfirmPanel>
  );
}
