// Who is signed in. The token itself is never stored, only the secret of its session.

import { signal } from '@preact/signals';
import { read, routeUrl } from '../api/client';
import { asProblem, type Problem } from '../api/problem';
import { remoteCell } from '../api/remote';
import { defaultHeaders, send, sendForJson, sessionRefusal, sessionSecret, storeSessionSecret } from '../api/transport';
import type { WhoAmI } from '../api/types';
import { tokenOf } from './login';
import { type Guarded, grantsAt, grantsFor, isAllowed, type Place, SECTION_RIGHTS } from './rights';

export type Session =
  | { state: 'starting' }
  | { state: 'unreachable'; problem: Problem }
  /** `needsLink` is true behind `holm ui`, which does not accept pasted logins. */
  | { state: 'signed-out'; needsLink: boolean; reason?: Problem }
  /** Every read of this session is at least as new as `revision`, so events are followed from there. */
  | { state: 'signed-in'; user: WhoAmI; revision: number };

export const session = signal<Session>({ state: 'starting' });

sessionRefusal.subscribe((refusal) => {
  if (!refusal || session.peek().state !== 'signed-in') return;
  signedOut(refusal, refusal);
});

function signedOut(refusal: Problem, reason?: Problem): void {
  storeSessionSecret(null);
  const needsLink = refusal.response?.headers.get('Holm-Sign-In') === 'link';
  session.value = { state: 'signed-out', needsLink, reason };
}

async function createSession(authorization: string): Promise<void> {
  const request = { method: 'POST', headers: { Authorization: authorization }, isDirect: true };
  storeSessionSecret((await sendForJson<{ secret: string }>(routeUrl('post', '/v1/sessions'), request)).secret);
}

/** A cell learns only one grant of a person, so the others come from the top. */
async function readUser(): Promise<WhoAmI> {
  delete defaultHeaders['Holm-Project'];
  const user = await read('/v1/whoami', { isDirect: true });
  if (user.grants) return (await import('./several-grants')).withChosenProject(user);
  return remoteCell ? { ...(await read('/v1/whoami')), display_name: user.display_name } : user;
}

/** Uses the link or the single sign-on in the URL, or the stored session. An open cluster needs neither. */
export async function resumeSession(): Promise<void> {
  const [, kind, link] = /^#(link|sso)=(.+)$/.exec(location.hash) ?? [];
  let linkProblem: Problem | undefined;
  if (link) {
    session.value = { state: 'starting' };
    history.replaceState(null, '', location.pathname + location.search);
    const signingIn =
      kind === 'sso' ? import('./sso').then((sso) => sso.continueSso(link)) : createSession(`Link ${link}`);
    linkProblem = await signingIn.then(() => undefined, asProblem);
  }
  try {
    const reading = readUser();
    // The user's project decides whether a cell can be reached.
    if (remoteCell) await reading;
    const [user, cluster] = await Promise.all([
      reading,
      // This must work without a leader, because consoles matter most then.
      read('/v1/cluster', { query: { consistency: 'stale' } }),
    ]);
    session.value = { state: 'signed-in', user, revision: cluster.revision };
  } catch (error) {
    const problem = asProblem(error);
    if (problem.response?.status === 401) signedOut(problem, linkProblem ?? (canSignOut() ? problem : undefined));
    else session.value = { state: 'unreachable', problem };
  }
}

export async function signIn(pastedLogin: string): Promise<void> {
  await createSession(`Bearer ${tokenOf(pastedLogin)}`);
  await resumeSession();
}

export function canSignOut(): boolean {
  return sessionSecret() !== null;
}

export async function signOut(): Promise<void> {
  await send(routeUrl('delete', '/v1/sessions/current'), { method: 'DELETE', isDirect: true });
  storeSessionSecret(null);
  session.value = { state: 'starting' };
  await resumeSession();
}

/** For a person with several grants, `project` is the one that they have chosen for the page. */
export function currentUser(): WhoAmI {
  const current = session.value;
  return current.state === 'signed-in' ? current.user : { name: '', role: 'reader' };
}

/** Without `place`, this is whether the user may do it anywhere. */
export function may(route: Guarded, place?: Place): boolean {
  return isAllowed(currentUser(), route, place);
}

/** For the fields that only an administrator can set. The default place is this cluster itself. */
export function isAdministrator(place: Place = {}): boolean {
  return grantsAt(currentUser(), place).some(({ role }) => role === 'administrator');
}

export function mayOpen(section = ''): boolean {
  const route = SECTION_RIGHTS.get(section);
  return !route || may(route);
}

/** With `route`, only the grants that allow it count. On the page of a cell, the top has already applied the limit. */
export function isLimitedToCells(route?: Guarded): boolean {
  const grants = route ? grantsFor(currentUser(), route) : grantsAt(currentUser());
  return grants.every(({ cells }) => cells.length > 0);
}

/** The project in which forms create records, unless the user chooses another. */
export function homeProject(): string {
  return currentUser().project ?? 'default';
}

/** Whether the user can change the records of `project`. A limited token also sees some records of `default`. */
export function ownsProject(project: string): boolean {
  return (currentUser().project ?? project) === project;
}

/** The options with which a list covers every project that the user can see. */
export function everyProject(): { project?: string; query: { all_projects?: boolean } } {
  const { project } = currentUser();
  return project ? { project, query: {} } : { query: { all_projects: true } };
}
