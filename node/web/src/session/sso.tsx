// Single sign-on. Only the tab that began a sign-in has its attempt, so a link cannot sign a browser in as somebody else.

import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { routeUrl } from '../api/client';
import { asProblem, Problem } from '../api/problem';
import { sendForJson, storeSessionSecret } from '../api/transport';
import { ProblemCallout } from '../widgets/callout';

const PENDING_KEY = 'holm.sso';
/**
 * Marks a browser whose session at the provider may belong to the previous person. It is set at the sign-in, because a
 * session can end while the page is closed.
 */
const USED_KEY = 'holm.sso-used';
/** With `#sso=begin`, the page at a node's own address hands the sign-in over to the web name. */
const BEGIN = 'begin';
/** The node may send several requests to the provider before it responds. */
const RESPONSE_LIMIT_MS = 60_000;

interface Pending {
  attempt: string;
  /** The view to return to. */
  view: string;
}

function post<T>(url: string, body: object): Promise<T> {
  return sendForJson(url, {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify(body),
    isDirect: true,
    limitMs: RESPONSE_LIMIT_MS,
  });
}

function currentView(): string {
  return location.pathname + location.search;
}

/** Returns the provider's page. */
async function begin(): Promise<string> {
  const body = { reauthenticate: localStorage.getItem(USED_KEY) !== null };
  const { url, attempt } = await post<{ url: string; attempt: string }>(routeUrl('post', '/v1/sso/begin'), body);
  if (!/^https?:\/\//.test(url)) throw new Problem('in_page', "The provider's page does not have a valid web address.");
  sessionStorage.setItem(PENDING_KEY, JSON.stringify({ attempt, view: currentView() } satisfies Pending));
  return url;
}

/** Returns the view in which the sign-in began. */
async function finish(response: string): Promise<string> {
  const pending: Pending | null = JSON.parse(sessionStorage.getItem(PENDING_KEY) ?? 'null');
  sessionStorage.removeItem(PENDING_KEY);
  if (!pending)
    throw new Problem('in_page', 'This sign-in was already used, or began in another tab.', 'Sign in again.');
  // After a refusal, this lets the person choose another account.
  localStorage.setItem(USED_KEY, 'true');
  const body = { attempt: pending.attempt, response };
  storeSessionSecret((await post<{ secret: string }>(routeUrl('post', '/v1/sso/finish'), body)).secret);
  return pending.view;
}

/** Handles the text after `#sso=`. It never resolves if the browser leaves this page. */
export async function continueSso(fragment: string): Promise<void> {
  const next = fragment === BEGIN ? await begin() : await finish(fragment);
  if (next === currentView()) return;
  // The view may belong to a cell, which needs a new load of the page.
  location.replace(next);
  await new Promise(() => {});
}

/** Shows nothing if single sign-on is off. The form for tokens does not wait for it. */
export function SsoButton(): VNode {
  const [origin, setOrigin] = useState<string | null>();
  const [problem, setProblem] = useState<Problem>();
  const [isBusy, setBusy] = useState(false);

  useEffect(() => {
    sendForJson<{ sso_origin?: string | null }>(routeUrl('get', '/v1/sign-in'), { isDirect: true }).then(
      (options) => setOrigin(options.sso_origin),
      (error: unknown) => setProblem(asProblem(error)),
    );
  }, []);

  async function leave(): Promise<void> {
    setBusy(true);
    setProblem(undefined);
    try {
      location.assign(origin === location.origin ? await begin() : `${origin}${currentView()}#sso=${BEGIN}`);
    } catch (error) {
      setProblem(asProblem(error));
    }
    setBusy(false);
  }

  return (
    <>
      {problem && <ProblemCallout title="Single sign-on is not available" problem={problem} />}
      {origin && (
        <>
          <button type="button" class="button primary" disabled={isBusy} onClick={leave}>
            Sign in with single sign-on
          </button>
          <p class="muted">Or use an access token:</p>
        </>
      )}
    </>
  );
}
