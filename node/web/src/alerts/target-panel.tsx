import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { write } from '../api/client';
import type { AlertTarget } from '../api/types';
import { notify } from '../shell/notices';
import { Callout } from '../widgets/callout';
import { NameField, SelectField, TextField } from '../widgets/fields';
import { FormPanel } from '../widgets/panel';
import { commandOf, type Draft, draftOf, requestOf } from './target-request';

/** Adds a target, or replaces all settings of `old`. */
export function TargetPanel({ old }: { old?: AlertTarget }): VNode {
  const [draft, setDraft] = useState(() => draftOf(old));
  const edit = (changes: Partial<Draft>): void => setDraft((before) => ({ ...before, ...changes }));
  const body = requestOf(draft, old !== undefined);

  async function submit(): Promise<undefined> {
    const { name } = await write('post', '/v1/alert-targets', { body });
    notify(`${old ? 'Replaced' : 'Added'} target ${name}. To check its settings, choose Test.`);
  }

  return (
    <FormPanel
      title={old ? `Replace target ${old.name}` : 'Add target'}
      command={commandOf(body)}
      submitLabel={old ? 'Replace target' : 'Add target'}
      onSubmit={submit}
    >
      {old ? (
        <Callout
          tone="info"
          text="This replaces all settings, so enter the URL, token or password again. Undelivered alerts are kept."
        />
      ) : (
        <NameField value={draft.name} onChange={(name) => edit({ name })} />
      )}
      <SelectField<Draft['kind']>
        label="Kind"
        value={draft.kind}
        onChange={(kind) => edit({ kind })}
        choices={[
          ['webhook', 'Webhook'],
          ['email', 'Email'],
        ]}
      />
      {draft.kind === 'webhook' ? (
        <WebhookFields draft={draft} edit={edit} />
      ) : (
        <EmailFields draft={draft} edit={edit} />
      )}
    </FormPanel>
  );
}

interface FieldsProps {
  draft: Draft;
  edit: (changes: Partial<Draft>) => void;
}

function WebhookFields({ draft, edit }: FieldsProps): VNode {
  return (
    <>
      <TextField
        label="URL"
        value={draft.url}
        onChange={(url) => edit({ url })}
        placeholder="https://example.com/hook"
        help="Receives a POST request for each message. Holm treats the URL as a secret, and shows only its server."
        required
      />
      <SelectField<Draft['format']>
        label="Format"
        value={draft.format}
        onChange={(format) => edit({ format })}
        choices={[
          ['json', 'JSON, with a field for each detail'],
          ['slack', 'Slack message'],
        ]}
      />
      <TextField
        label="Bearer token"
        type="password"
        value={draft.token}
        onChange={(token) => edit({ token })}
        help="Optional."
      />
    </>
  );
}

function EmailFields({ draft, edit }: FieldsProps): VNode {
  return (
    <>
      <TextField
        label="Recipients"
        value={draft.to}
        onChange={(to) => edit({ to })}
        placeholder="ops@example.com"
        help="Up to 16 addresses, separated by commas."
        required
      />
      <TextField
        label="SMTP server"
        value={draft.server}
        onChange={(server) => edit({ server })}
        placeholder="mail.example.com:587"
        required
      />
      <SelectField<Draft['tls']>
        label="Encryption"
        value={draft.tls}
        onChange={(tls) => edit({ tls })}
        choices={[
          ['', 'Automatic'],
          ['starttls', 'STARTTLS'],
          ['implicit', 'Implicit TLS'],
          ['none', 'None'],
        ]}
        help={draft.tls ? undefined : 'Implicit TLS for port 465, none on loopback, and otherwise STARTTLS.'}
      />
      <TextField
        label="User"
        value={draft.user}
        onChange={(user) => edit({ user })}
        help="Leave this empty if the server needs no login."
      />
      {draft.user.trim() && (
        <TextField
          label="Password"
          type="password"
          value={draft.password}
          onChange={(password) => edit({ password })}
          required
        />
      )}
      <TextField
        label="Sender"
        value={draft.from}
        onChange={(from) => edit({ from })}
        help="The default is the user if that is an address, and otherwise the first recipient."
      />
    </>
  );
}
