import type { VNode } from 'preact';
import { read, write } from '../api/client';
import type { SsoSettings } from '../api/types';
import { useQuery } from '../live/query';
import { notify } from '../shell/notices';
import { panelHref, param } from '../shell/router';
import { holm } from '../text/command';
import { PEM_BYTES_MAX } from '../text/files';
import { words } from '../text/words';
import { Callout } from '../widgets/callout';
import { ConfirmPanel } from '../widgets/confirm-panel';
import { Copyable } from '../widgets/copyable';
import { useDraft } from '../widgets/draft';
import { CheckField, TextField } from '../widgets/fields';
import { TextFileField } from '../widgets/file-fields';
import { ButtonLink, Facts, Loaded, Section } from '../widgets/page';
import { FormPanel, InfoPanel } from '../widgets/panel';
import { PROVIDER_LIMIT_MS, Trial } from './sso-trial';

const SIGNS_OUT = 'This signs out everyone who used the present provider. Access tokens keep working.';
const NEW_CLAIM = 'People stay signed in until a sign-in succeeds with the new claim. They must then sign in again.';

export function SingleSignOn(): VNode {
  const query = useQuery('sso', (signal) => read('/v1/sso', { signal }));
  const [sso, redirectUri] = [query.data?.sso, query.data?.redirect_uri];
  return (
    <Section
      title="Single sign-on"
      actions={
        <>
          {redirectUri && <ButtonLink href={panelHref('set-sso')} label={sso ? 'Edit provider' : 'Set provider'} />}
          {sso && <ButtonLink href={panelHref('try-sso')} label="Try provider" />}
          {sso && <ButtonLink href={panelHref('remove-sso')} label="Remove provider" />}
        </>
      }
    >
      <Loaded query={query}>
        {({ warnings }) => (
          <>
            {warnings.length > 0 && <Callout tone="warn" text={warnings} />}
            <Facts
              facts={{
                Provider: sso?.issuer ?? 'None',
                'Client ID': sso?.client_id,
                'Client secret': sso && (sso.has_client_secret ? 'Stored' : 'None'),
                Scopes: sso?.scopes.join(' '),
                'Groups claim': sso?.groups_claim,
                'Groups separator': sso?.groups_separator && `"${sso.groups_separator}"`,
                'Redirect URI': redirectUri ?? 'Set a web name first.',
              }}
            />
          </>
        )}
      </Loaded>
      {redirectUri && param('do') === 'set-sso' && <ProviderPanel present={sso} redirectUri={redirectUri} />}
      {sso && param('do') === 'try-sso' && (
        <InfoPanel title="Try provider">
          <p>A trial sign-in shows the provider's claims about an account, and the rights that they would give.</p>
          <Trial />
          <Copyable label="Equivalent command" text={holm('access sso try')} />
        </InfoPanel>
      )}
      {sso && param('do') === 'remove-sso' && (
        <ConfirmPanel
          action="Remove provider"
          isDestructive
          command={holm('access sso remove')}
          notice="Single sign-on is off."
          request={() => write('delete', '/v1/sso', {})}
        >
          <Callout tone="bad" text={SIGNS_OUT} />
        </ConfirmPanel>
      )}
    </Section>
  );
}

function ProviderPanel({ present, redirectUri }: { present?: SsoSettings | null; redirectUri: string }): VNode {
  const { values, bind } = useDraft({
    issuer: present?.issuer ?? '',
    client: present?.client_id ?? '',
    keepsSecret: true,
    secret: '',
    scopes: present?.scopes.join(' ') ?? '',
    claim: present?.groups_claim ?? 'groups',
    separator: present?.groups_separator ?? '',
    authority: present?.ca_certificate ?? '',
  });
  const isSameClient = values.issuer.trim() === present?.issuer && values.client.trim() === present.client_id;
  const hasSecret = isSameClient && present?.has_client_secret;
  const keepsSecret = hasSecret && values.keepsSecret;
  const body = {
    issuer: values.issuer.trim(),
    client_id: values.client.trim(),
    client_secret: keepsSecret ? undefined : values.secret.trim(),
    ca_certificate: values.authority.trim(),
    scopes: words(values.scopes),
    groups_claim: values.claim.trim(),
    groups_separator: values.separator || (present?.groups_separator ? '' : undefined),
  };

  async function submit(): Promise<undefined> {
    const { warnings } = await write('put', '/v1/sso', { body, limitMs: PROVIDER_LIMIT_MS });
    notify('Saved the provider.', warnings);
  }

  return (
    <FormPanel
      title="Set provider"
      command={holm('access sso set', [body.issuer || 'ISSUER'], {
        'client-id': body.client_id || 'ID',
        'client-secret-file': body.client_secret && 'FILE',
        'no-client-secret': hasSecret && body.client_secret === '',
        'ca-certificate': body.ca_certificate && 'CA_FILE',
        'no-ca-certificate': Boolean(present?.ca_certificate) && !body.ca_certificate,
        scope: body.scopes,
        'groups-claim': body.groups_claim,
        'groups-separator': body.groups_separator === undefined ? undefined : [body.groups_separator],
      })}
      submitLabel="Test and save"
      onSubmit={submit}
    >
      <p>First create an OpenID Connect client with this address at your provider.</p>
      <Copyable label="Redirect URI" text={redirectUri} />
      <TextField
        label="Issuer"
        {...bind('issuer')}
        required
        isFirst
        placeholder="https://id.example.com/realms/shops"
      />
      <TextField label="Client ID" {...bind('client')} required />
      {hasSecret && <CheckField label="Keep the stored secret" {...bind('keepsSecret')} />}
      {!keepsSecret && (
        <TextField
          label="Client secret"
          type="password"
          {...bind('secret')}
          help="Leave this empty for a public client."
        />
      )}
      <details class="more">
        <summary>Claim, scopes and certificate</summary>
        <div class="stack">
          <TextField
            label="Groups claim"
            {...bind('claim')}
            required
            help="A name, or a path such as `realm_access.roles`."
          />
          <TextField
            label="Groups separator"
            {...bind('separator')}
            help="For a claim that is one text, such as `,`. Without it, that text is one group."
          />
          <TextField label="Scopes" {...bind('scopes')} placeholder="profile email groups" />
          <TextFileField
            label="Certificate authority"
            {...bind('authority')}
            maxBytes={PEM_BYTES_MAX}
            help="In PEM format. You need it only if the hosts do not trust the provider's certificate."
          />
        </div>
      </details>
      {present && !isSameClient && <Callout tone="warn" text={SIGNS_OUT} />}
      {isSameClient && body.groups_claim !== present?.groups_claim && <Callout tone="info" text={NEW_CLAIM} />}
      <Trial key={JSON.stringify(body)} settings={body} isBlocked={!body.issuer || !body.client_id} />
    </FormPanel>
  );
}
