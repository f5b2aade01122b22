import type { ComponentChildren, VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { asProblem, type Problem } from '../api/problem';
import { remoteCell } from '../api/remote';
import { useModule } from '../shell/lazy-page';
import { Callout, ProblemCallout } from '../widgets/callout';
import { Field } from '../widgets/fields';
import { Logo } from '../widgets/icon';
import { resumeSession, signIn } from './session';

export function Entrance({ title, children }: { title: string; children: ComponentChildren }): VNode {
  useEffect(() => {
    document.title = title;
  }, [title]);
  return (
    <main class="entrance">
      <div class="card padded stack">
        <Logo />
        <h1>{title}</h1>
        {children}
      </div>
    </main>
  );
}

export function SignIn({ needsLink, reason }: { needsLink: boolean; reason?: Problem }): VNode {
  const [problem, setProblem] = useState<Problem>();
  const [isBusy, setBusy] = useState(false);
  const sso = useModule(() => import('./sso')).data;

  async function submit(event: Event): Promise<void> {
    event.preventDefault();
    // A password manager may fill in a field without an event, so the form holds the values.
    const login = String(new FormData(event.currentTarget as HTMLFormElement).get('password'));
    setBusy(true);
    setProblem(await signIn(login).then(() => undefined, asProblem));
    setBusy(false);
  }

  return (
    <Entrance title="Sign in to Holm">
      {reason && !problem && <ProblemCallout title="You are signed out" problem={reason} />}
      {sso && !needsLink && <sso.SsoButton />}
      {needsLink ? (
        <Callout tone="info" text="Open the link that `holm ui` printed in your terminal." />
      ) : (
        <form class="stack" method="post" onSubmit={submit}>
          <Field id="username" label="Name" help="Optional. Your password manager saves the login under this name.">
            <input
              id="username"
              name="username"
              type="text"
              autocomplete="username"
              autocapitalize="off"
              spellcheck={false}
              aria-describedby="username-help"
            />
          </Field>
          <Field
            id="password"
            label="Login"
            help="Paste the login that `holm access token create` printed, or its short secret, which begins with `holm_`."
          >
            <input
              id="password"
              name="password"
              type="password"
              autocomplete="current-password"
              aria-describedby="password-help"
              required
              autofocus
            />
          </Field>
          {problem && <ProblemCallout problem={problem} />}
          <button type="submit" class="button primary" disabled={isBusy}>
            Sign in
          </button>
        </form>
      )}
    </Entrance>
  );
}

export function Unreachable({ problem }: { problem: Problem }): VNode {
  // Each refusal adds a record to the audit log.
  const isFinal = remoteCell !== undefined && ['forbidden', 'unknown_reference'].includes(problem.code);
  useEffect(() => {
    if (isFinal) return undefined;
    const timer = setTimeout(resumeSession, 3000);
    return () => clearTimeout(timer);
  }, [problem, isFinal]);
  return (
    <Entrance title={remoteCell ? `Cannot open the cell ${remoteCell}` : 'Cannot reach the cluster'}>
      <ProblemCallout problem={problem} />
      {!isFinal && <p class="muted">This page keeps trying.</p>}
      {remoteCell && (
        <a class="button" href="/ui/">
          Back to the top
        </a>
      )}
    </Entrance>
  );
}
