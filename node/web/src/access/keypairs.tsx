import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { list, write } from '../api/client';
import { useQuery } from '../live/query';
import { everyProject, homeProject, may } from '../session/session';
import { notify } from '../shell/notices';
import { panelHref, panelTarget, param } from '../shell/router';
import { holm, quote } from '../text/command';
import { DeletePanel } from '../widgets/delete-panel';
import { NameField, TextField } from '../widgets/fields';
import { Empty, Loaded, Section } from '../widgets/page';
import { FormPanel } from '../widgets/panel';
import { ProjectField } from '../widgets/project-field';
import { projectColumn, RowAction, Table } from '../widgets/table';

export function Keypairs(): VNode {
  const query = useQuery('keypairs', (signal) => list('/v1/keypairs', { ...everyProject(), signal }));
  const canChange = may('POST /v1/keypairs');
  const doomed = canChange && panelTarget('delete-key', query.data);
  return (
    <Section
      title="SSH keys"
      actions={
        canChange && (
          <a class="button" href={panelHref('add-key')}>
            Add SSH key
          </a>
        )
      }
    >
      <Loaded query={query}>
        {(keypairs) =>
          keypairs.length === 0 ? (
            <Empty
              icon="key"
              title="No SSH keys"
              text="A new VM can get one of these public keys, so that its owner can log in to the guest."
            />
          ) : (
            <Table
              label="SSH keys"
              rows={keypairs}
              rowKey={(keypair) => keypair.id}
              columns={[
                { title: 'Name', cell: (keypair) => <span class="name">{keypair.name}</span> },
                projectColumn(keypairs),
                { title: 'Fingerprint', cell: (keypair) => <span class="mono">{keypair.fingerprint}</span> },
                canChange && {
                  title: '',
                  cell: ({ id, name }) => <RowAction verb="Delete" name={name} href={panelHref('delete-key', id)} />,
                },
              ]}
            />
          )
        }
      </Loaded>
      {canChange && param('do') === 'add-key' && <AddKeyPanel />}
      {doomed && (
        <DeletePanel
          noun="SSH key"
          name={doomed.name}
          cost="New VMs can no longer get this key. Existing VMs keep it, so this does not lock its owner out of them."
          command={holm('keypair delete', [doomed.name], { project: doomed.project })}
          request={() =>
            write('delete', '/v1/keypairs/{keypair}', { path: { keypair: doomed.id }, project: doomed.project })
          }
        />
      )}
    </Section>
  );
}

function AddKeyPanel(): VNode {
  const [name, setName] = useState('');
  const [key, setKey] = useState('');
  const [project, setProject] = useState(homeProject());
  const isPrivate = key.includes('PRIVATE KEY');
  const publicKey = isPrivate ? '' : key.trim();
  const command = `printf '%s\\n' ${quote(publicKey || 'KEY')} | ${holm('keypair create', [name || 'NAME'], { 'public-key': '-', project })}`;

  async function submit(): Promise<undefined> {
    await write('post', '/v1/keypairs', { project, body: { name, public_key: publicKey } });
    notify(`Added SSH key ${name}.`);
  }

  return (
    <FormPanel title="Add SSH key" command={command} submitLabel="Add SSH key" onSubmit={submit}>
      <NameField value={name} onChange={setName} />
      <ProjectField value={project} onChange={setProject} />
      <TextField
        label="Public key"
        value={key}
        onChange={setKey}
        required
        placeholder="ssh-ed25519 AAAA…"
        help="The contents of a file such as `~/.ssh/id_ed25519.pub`."
        error={
          isPrivate ? 'This is a private key. Keep it secret, and paste the file that ends with `.pub`.' : undefined
        }
      />
    </FormPanel>
  );
}
