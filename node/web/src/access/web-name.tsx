import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { read, write } from '../api/client';
import type { WebStatus } from '../api/types';
import { useQuery } from '../live/query';
import { notify } from '../shell/notices';
import { panelHref, param } from '../shell/router';
import { holm } from '../text/command';
import { readPem } from '../text/files';
import { words } from '../text/words';
import { Badge } from '../widgets/badge';
import { Callout } from '../widgets/callout';
import { DeletePanel } from '../widgets/delete-panel';
import { CheckField, TextField } from '../widgets/fields';
import { FileField } from '../widgets/file-fields';
import { Facts, Loaded, Section } from '../widgets/page';
import { FormPanel } from '../widgets/panel';
import { Time } from '../widgets/prose';

const HTTPS_PORT = 443;
const PORT_MAX = 65_535;
const TONES = { valid: 'good', expiring: 'warn', expired: 'bad' } as const;

export function WebName(): VNode {
  const query = useQuery('web-name', (signal) => read('/v1/web', { signal }));
  const web = query.data?.web;
  const url = web?.url ?? query.data?.proxied_url;
  const panel = param('do');
  return (
    <Section
      title="Web name"
      actions={
        <>
          <a class="button" href={panelHref('set-web-name')}>
            {url ? 'Edit web name' : 'Set web name'}
          </a>
          {url && (
            <a class="button" href={panelHref('delete-web-name')}>
              Delete web name
            </a>
          )}
        </>
      }
    >
      <Loaded query={query}>
        {({ nodes, warnings, trusted_proxies }) =>
          url ? (
            <>
              {warnings.length > 0 && <Callout tone="warn" text={warnings} />}
              <Facts
                facts={{
                  Address: <a href={url}>{url}</a>,
                  Certificate: web ? <Badge label={web.state} tone={TONES[web.state]} /> : 'None. The proxy ends TLS.',
                  Expires: web && <Time at={web.expires_at} />,
                  Nodes: web && nodes.map(({ name, state }) => `${name}: ${state}`).join(', '),
                  'Trusted proxies': trusted_proxies?.join(', '),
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
      {query.data && panel === 'set-web-name' && <SetPanel status={query.data} />}
      {url && panel === 'delete-web-name' && (
        <DeletePanel
          noun="web name"
          name={new URL(url).hostname}
          cost={`The page will no longer open at ${url}. You can still open it with \`holm ui\`.`}
          command={holm('access web remove')}
          request={() => write('delete', '/v1/web', {})}
        />
      )}
    </Section>
  );
}

function SetPanel({ status: { web, proxied_url, trusted_proxies: present } }: { status: WebStatus }): VNode {
  const proxied = proxied_url ? new URL(proxied_url) : undefined;
  const [name, setName] = useState(web?.name ?? proxied?.hostname ?? '');
  const [port, setPort] = useState(String(web?.port ?? (proxied?.port || HTTPS_PORT)));
  const [proxyText, setProxyText] = useState(present?.join(' ') ?? '');
  const [wantsRemoval, setWantsRemoval] = useState(false);
  const [[certificate], setCertificate] = useState<File[]>([]);
  const [[key], setKey] = useState<File[]>([]);
  const isPort = /^[1-9]\d*$/.test(port) && Number(port) <= PORT_MAX;
  const proxies = words(proxyText);
  const canRemove = Boolean(web) && proxies.length > 0 && !certificate;
  const removes = canRemove && wantsRemoval;
  // A cell before 0.7.0 refuses the field, and only a request with it can omit the certificate.
  const namesProxies = proxies.length > 0 || Boolean(present?.length) || !certificate;

  async function submit(): Promise<undefined> {
    const body = {
      name,
      port: Number(port),
      certificate: removes ? '' : await readPem(certificate),
      key: await readPem(key),
      trusted_proxies: namesProxies ? proxies : undefined,
    };
    notify(`Saved the web name ${name}.`, (await write('put', '/v1/web', { body })).warnings);
  }

  return (
    <FormPanel
      title="Set web name"
      command={holm('access web set', [name || 'NAME'], {
        certificate: certificate?.name ?? (!web && proxies.length === 0 && 'FILE'),
        key: key?.name,
        port,
        'trusted-proxy': proxies,
        'no-trusted-proxy': namesProxies && proxies.length === 0 && Boolean(web || present),
        'no-certificate': removes,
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
      <FileField
        label="Certificate"
        onChange={setCertificate}
        required={Boolean(key) || (!web && proxies.length === 0)}
        help={`A PEM file such as \`fullchain.pem\`. Omit it ${web ? 'to keep the stored one' : 'if a trusted proxy ends TLS'}.`}
      />
      <FileField label="Private key" onChange={setKey} help="You can omit it if the first file contains the key." />
      <TextField
        label="Trusted proxies"
        value={proxyText}
        onChange={setProxyText}
        placeholder="10.0.0.5 10.0.1.0/24"
        help="The IP addresses or ranges of your reverse proxies. The audit log then shows their clients. Every program at these addresses can claim any client."
      />
      {canRemove && (
        <CheckField
          label="Remove the stored certificate"
          value={wantsRemoval}
          onChange={setWantsRemoval}
          help="The proxy must then end TLS. The nodes close this port."
        />
      )}
    </FormPanel>
  );
}
