// A trial sign-in. The settings and the attempt stay in memory, because the settings can contain the client's secret.

import type { VNode } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { postOnce } from '../api/client';
import { asProblem, Problem } from '../api/problem';
import type { SetSso, SsoAttempt, SsoTrial } from '../api/types';
import { grantText } from '../text/grants';
import { Callout, ProblemCallout } from '../widgets/callout';
import { TextField } from '../widgets/fields';
import { Facts } from '../widgets/page';
import { PersonName } from './person-name';
import { isResponseTo, openTrialChannel, responseIn } from './sso-trial-channel';
import './sso-trial.css';

/** The node waits up to half of this time for the provider. */
export const PROVIDER_LIMIT_MS = 60_000;

type Step = { isBusy?: boolean; waiting?: SsoAttempt; result?: SsoTrial; problem?: Problem };

/** Without `settings`, this tries the saved ones. A result is only valid for its settings, so they must be the `key`. */
export function Trial({ settings, isBlocked }: { settings?: SetSso; isBlocked?: boolean }): VNode {
  const [{ isBusy, waiting, result, problem }, setStep] = useState<Step>({});
  const section = useRef<HTMLElement>(null);
  useEffect(() => {
    if (waiting || result || problem) section.current?.scrollIntoView({ block: 'start' });
  }, [waiting, result, problem]);

  async function run(request: () => Promise<Step>): Promise<void> {
    if (isBusy) return;
    setStep({ isBusy: true });
    setStep(await request().catch((error: unknown) => ({ problem: asProblem(error) })));
  }

  const begin = (): Promise<void> =>
    run(async () => {
      const begun = await postOnce('/v1/sso/trial', { body: { settings }, limitMs: PROVIDER_LIMIT_MS });
      if (!/^https?:\/\//.test(begun.url))
        throw new Problem('in_page', "The provider's page does not have a valid web address.");
      if (section.current) open(begun.url, '_blank', 'noopener,noreferrer');
      return { waiting: begun };
    });

  const finish = (attempt: string, response: string): Promise<void> =>
    run(async () => {
      const body = { settings, attempt, response };
      return { result: await postOnce('/v1/sso/trial/result', { body, limitMs: PROVIDER_LIMIT_MS }) };
    });

  return (
    <section class="stack trial" aria-label="Trial sign-in" ref={section}>
      <div class="row">
        <button
          type="button"
          class="button"
          disabled={isBlocked}
          aria-busy={isBusy}
          aria-disabled={isBusy}
          onClick={begin}
        >
          Try a sign-in
        </button>
        <span class="muted">This opens a new tab, and saves nothing.</span>
      </div>
      {waiting && <Waiting url={waiting.url} onResponse={(response) => finish(waiting.attempt, response)} />}
      {problem && <ProblemCallout problem={problem} />}
      {result && <Result trial={result} />}
    </section>
  );
}

function Waiting({ url, onResponse }: { url: string; onResponse: (response: string) => void }): VNode {
  const [pasted, setPasted] = useState('');
  useEffect(() => {
    const channel = openTrialChannel((message) => {
      if (!('response' in message) || !isResponseTo(url, message.response)) return;
      channel.postMessage({ received: message.response });
      onResponse(message.response);
    });
    return () => channel.close();
  }, [url]);
  const response = responseIn(pasted);
  const isValid = response !== undefined && isResponseTo(url, response);

  function onKeyDown(event: KeyboardEvent): void {
    if (event.key !== 'Enter') return;
    // The key would otherwise save the settings.
    event.preventDefault();
    if (isValid) onResponse(response);
  }

  return (
    <>
      <p role="status">
        Sign in at the provider. If no tab has opened, or to use a private window,{' '}
        <a class="inline" href={url} target="_blank" rel="noreferrer">
          open the provider's page
        </a>
        .
      </p>
      {/* biome-ignore lint/a11y/noStaticElementInteractions: The key comes from the field inside. */}
      <div onKeyDown={onKeyDown}>
        <TextField
          label="Address after the sign-in"
          value={pasted}
          onChange={setPasted}
          help={
            pasted && !isValid
              ? 'This is not the address of this trial. Copy the whole address that the other tab shows.'
              : 'If the other tab shows an address, paste it here.'
          }
        />
      </div>
      <div class="row">
        <button type="button" class="button" disabled={!isValid} onClick={() => isValid && onResponse(response)}>
          Show the result
        </button>
      </div>
    </>
  );
}

function lines(texts: string[]): VNode[] {
  return texts.map((text) => <p key={text}>{text}</p>);
}

/** The provider controls parts of every text, so none goes through `Prose`. */
function Result({ trial }: { trial: SsoTrial }): VNode {
  const { refusal, warnings, groups, groups_with_rights, grants } = trial;
  const marked = groups.map((group) => (
    <p key={group}>
      <bdi>{group}</bdi> {!groups_with_rights.includes(group) && <span class="muted">(no rights)</span>}
    </p>
  ));
  return (
    <>
      <div role="status">
        <Callout tone={refusal ? 'bad' : 'good'} title={`This sign-in would ${refusal ? 'be refused' : 'succeed'}`}>
          {refusal && <p>{refusal}</p>}
        </Callout>
      </div>
      {warnings.length > 0 && <Callout tone="warn">{lines(warnings)}</Callout>}
      <Facts
        facts={{
          Name: <PersonName {...trial} />,
          Email: trial.email,
          Groups: groups.length > 0 ? marked : 'None',
          Rights: grants.length > 0 ? lines(grants.map(grantText)) : 'None',
        }}
      />
      <Claims title="Claims in the ID token" claims={trial.id_token} />
      {trial.user_info && <Claims title="Claims in the user info" claims={trial.user_info} />}
    </>
  );
}

function Claims({ title, claims }: { title: string; claims: Record<string, unknown> }): VNode {
  const shown = Object.entries(claims).map(([name, value]) => [
    name,
    <span key={name} class="mono">
      {JSON.stringify(value)}
    </span>,
  ]);
  return (
    <div class="claims">
      <h3>{title}</h3>
      <Facts facts={Object.fromEntries(shown)} />
    </div>
  );
}
