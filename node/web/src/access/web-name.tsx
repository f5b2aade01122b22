import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { read, write } from '../api/client';
import { useQuery } from '../live/query';
import { notify } from '../shell/notices';
import { panelHref, param } from '../shell/router';
import { holm } from '../text/command';
import { readText } from '../text/files';
import { Badge } from '../widgets/badge';
import { Callout } from '../widgets/callout';
import { DeletePanel } from '../widgets/delete-panel';
import { TextField } from '../widgets/fields';
import { FileField } from '../widgets/file-fields';
import { Facts, Loaded, Section } from '../widgets/page';
import { FormPanel } from '../widgets/panel';
import { Time } from '../widgets/prose';

const PEM_BYTES_MAX = 64 * 1024;
const HTTPS_PORT = 443;
const PORT_MAX = 65_535;
const TONES = { valid: 'good', expiring: 'warn', expired: 'bad' } as const;

export function WebName(): VNode {
  const query = useQuery('web-name', (signal) => read('/v1/web', { signal }));
  const web = query.data?.web;
  const panel = param('do');
  return (
    <Section
      title="Web name"
      actions={
        <>
          <a class="button" href={panelHref('set-web-name')}>
            {web ? 'Replace certificate' : 'Set web name'}
          </a>
          {web && (
            <a class="button" href={panelHref('delete-web-name')}>
              Delete web name
            </a>
          )}
        </>
      }
    >
      <Loaded query={query}>
        {({ nodes, warnings }) =>
          web ? (
            <>
              {warnings.length > 0 && <Callout tone="warn" text={warnings} />}
              <Facts
                facts={{
                  Address: <a href={web.url}>{web.url}</a>,
                  Certificate: <Badge label={web.state} tone={TONES[web.state]} />,
                  Expires: <Time at={web.expires_at} />,
                  Nodes: nodes.map(({ name, state }) => `${name}: ${state}`).join(', '),
                }}
              />
            </>
          ) : (
            <p class="muted">
              No web name is set. With a DNS name and its certificate, every node serves this page without a browser
              warning.
            </p>
          )
        }
      </Loaded>
      {query.data && panel === 'set-web-name' && <SetPanel current={web ?? { name: '', port: HTTPS_PORT }} />}
      {web && panel === 'delete-web-name' && (
        <DeletePanel
          noun="web name"
          name={web.name}
          cost={`The page will no longer open at ${web.url}. You can still open it with \`holm ui\`.`}
          command={holm('access web remove')}
          request={() => write('delete', '/v1/web', {})}
        />
      )}
    </Section>
  );
}

function SetPanel({ current }: { current: { name: string; port: number } }): VNode {
  const [name, setName] = useState(current.name);
  const [port, setPort] = useState(String(current.port));
  const [[certificate], setCertificate] = useState<File[]>([]);
  const [[key], setKey] = useState<File[]>([]);
  const isPort = /^[1-9]\d*$/.test(port) && Number(port) <= PORT_MAX;

  async function submit(): Promise<undefined> {
    const body = {
      name,
      port: Number(port),
      certificate: certificate ? await readText(certificate, PEM_BYTES_MAX) : '',
      key: key ? await readText(key, PEM_BYTES_MAX) : null,
    };
    const { warnings } = await write('put', '/v1/web', { body });
    notify(`Saved the certificate for ${name}.`, warnings);
  }

  return (
    <FormPanel
      title="Set web name"
      command={holm('access web set', [name || 'NAME'], {
        certificate: certificate?.name ?? 'FILE',
        key: key?.name,
        port,
      })}
      submitLabel="Save"
      onSubmit={submit}
    >
      <TextField label="DNS name" value={name} onChange={setName} required placeholder="holm.example.com" />
      <TextField
        label="Port"
        value={port}
        onChange={setPort}
        required
        error={isPort ? undefined : `Enter a number from 1 to ${PORT_MAX}.`}
      />
      <FileField label="Certificate" onChange={setCertificate} required help="A PEM file such as `fullchain.pem`." />
      <FileField label="Private key" onChange={setKey} help="You can omit it if the first file contains the key." />
    </FormPanel>
  );
}
