import type { VNode } from 'preact';
import { read, write } from '../api/client';
import type { LogServerStatus } from '../api/types';
import { useQuery } from '../live/query';
import { notify } from '../shell/notices';
import { panelHref, param } from '../shell/router';
import { holm } from '../text/command';
import { readPem } from '../text/files';
import { Callout } from '../widgets/callout';
import { ConfirmPanel } from '../widgets/confirm-panel';
import { useDraft } from '../widgets/draft';
import { CheckField, TextField } from '../widgets/fields';
import { FileField } from '../widgets/file-fields';
import { ButtonLink, Facts, Loaded, Section } from '../widgets/page';
import { FormPanel } from '../widgets/panel';

/** A server that stops accepting records causes no event at first. */
const REFRESH_MS = 30_000;

export function LogServer(): VNode | null {
  const query = useQuery('log-server', (signal) => read('/v1/log-server', { signal }), { refreshMs: () => REFRESH_MS });
  // An older cell lacks the route.
  if (query.problem?.code === 'no_such_route') return null;
  const isOn = Boolean(query.data?.server || query.data?.journal);
  return (
    <Section
      title="Log server"
      actions={
        <>
          {query.data && <ButtonLink href={panelHref('set-log-server')} label={isOn ? 'Edit' : 'Set log server'} />}
          {isOn && <ButtonLink href={panelHref('remove-log-server')} label="Stop sending" />}
        </>
      }
    >
      <Loaded query={query}>
        {({ server, has_ca_certificate, has_client_certificate, journal, node, warnings }) => (
          <>
            {warnings.length > 0 && <Callout tone="warn" text={warnings} />}
            {isOn ? (
              <Facts
                facts={{
                  Server: server ?? 'None',
                  'Verified with': server && (has_ca_certificate ? 'A stored authority' : "The host's authorities"),
                  'Client certificate': server && (has_client_certificate ? 'Stored' : 'None'),
                  Journal: journal ? 'On' : 'Off',
                  'Sending node': node,
                }}
              />
            ) : (
              <p class="muted">Holm can send every record to a syslog server or to the journal. This is off.</p>
            )}
          </>
        )}
      </Loaded>
      {query.data && param('do') === 'set-log-server' && <SetPanel present={query.data} />}
      {isOn && param('do') === 'remove-log-server' && (
        <ConfirmPanel
          action="Stop sending"
          isDestructive
          command={holm('access log-server remove')}
          notice="The audit log is no longer sent."
          request={() => write('delete', '/v1/log-server', {})}
        >
          <Callout tone="bad" text="The server and the journal get no more records. The nodes keep their audit log." />
        </ConfirmPanel>
      )}
    </Section>
  );
}

function SetPanel({ present }: { present: LogServerStatus }): VNode {
  const { values, bind, edit } = useDraft<{
    server: string;
    journal: boolean;
    authority?: File;
    certificate?: File;
    key?: File;
  }>({ server: present.server ?? '', journal: present.journal });
  const { journal } = values;
  const server = values.server.trim();
  const { authority, certificate, key }: Partial<typeof values> = server ? values : {};

  async function submit(): Promise<undefined> {
    const body = {
      server: server || undefined,
      journal,
      ca_certificate: await readPem(authority),
      certificate: await readPem(certificate),
      key: await readPem(key),
    };
    notify('Sent a test message, and saved the settings.', (await write('put', '/v1/log-server', { body })).warnings);
  }

  return (
    <FormPanel
      title="Set log server"
      command={holm('access log-server set', server ? [server] : [], {
        'ca-certificate': authority?.name,
        certificate: certificate?.name,
        key: key?.name,
        journal,
      })}
      submitLabel="Test and save"
      isBlocked={!server && !journal}
      onSubmit={submit}
    >
      <p>One node sends all stored and new records, including those of all cells.</p>
      <TextField
        label="Server"
        {...bind('server')}
        isFirst
        placeholder="logs.example.com:6514"
        help="A server for syslog over TLS. Leave this empty to use only the journal."
      />
      <CheckField label="Write to the node's journal" {...bind('journal')} help="See `journalctl -t holm-audit`." />
      {(present.has_ca_certificate || present.has_client_certificate) && (
        <Callout tone="warn" text="Saving replaces the stored certificates. To keep them, choose their files again." />
      )}
      <FileField
        label="Certificate authority"
        onChange={([file]) => edit({ authority: file })}
        help="A PEM file. You need it only if the hosts do not trust the server's certificate."
      />
      <FileField
        label="Client certificate"
        onChange={([file]) => edit({ certificate: file })}
        help="A PEM file, if the server requires one."
      />
      <FileField
        label="Private key"
        onChange={([file]) => edit({ key: file })}
        help="You can omit it if the client certificate's file contains the key."
      />
    </FormPanel>
  );
}
