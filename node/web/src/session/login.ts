// The login string that `holm access token create` prints and `holm login` reads.

import { Problem } from '../api/problem';

const PREFIX = 'holm-login-1.';
const HINT = 'An administrator can print a login with `holm access token create`.';

export interface Login {
  endpoints: string[];
  fingerprint: string;
  token: string;
  project?: string | null;
}

export function encodeLogin({ endpoints, fingerprint, token, project }: Login): string {
  const json = JSON.stringify({ a: endpoints, f: fingerprint, t: token, p: project ?? undefined });
  return PREFIX + btoa(json).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '');
}

/** Returns the token in a pasted login. A bare token is accepted too. */
export function tokenOf(pasted: string): string {
  // A terminal or an email may have broken the line.
  const text = pasted.replace(/\s/g, '');
  if (/^holm_[!-~]+$/.test(text)) return text;
  if (text.startsWith('holm-join-'))
    throw new Problem('in_page', 'This is a join token for a node, not a login.', HINT);
  if (!text.startsWith(PREFIX)) {
    throw new Problem('in_page', `This is not a valid login. A login begins with \`${PREFIX}\`.`, HINT);
  }
  const token = decodeToken(text.slice(PREFIX.length));
  if (typeof token === 'string' && /^[!-~]+$/.test(token)) return token;
  throw new Problem('in_page', 'This login is incomplete.', 'Copy the whole string, and paste it again.');
}

function decodeToken(base64url: string): unknown {
  try {
    return JSON.parse(atob(base64url.replaceAll('-', '+').replaceAll('_', '/'))).t;
  } catch {
    return undefined;
  }
}
