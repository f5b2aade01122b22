// Turns the form of a target into a request and into the equivalent command.

import type { AlertTarget, CreateAlertTarget, SmtpTls, WebhookFormat } from '../api/types';
import { holm } from '../text/command';

export interface Draft {
  name: string;
  kind: 'webhook' | 'email';
  url: string;
  format: WebhookFormat;
  token: string;
  to: string;
  server: string;
  from: string;
  /** Empty for the default, which depends on the server. */
  tls: SmtpTls | '';
  user: string;
  password: string;
}

/** The API returns no secrets, so the URL, the token and the password always begin empty. */
export function draftOf(old?: AlertTarget): Draft {
  const isEmail = old?.kind === 'email';
  return {
    name: old?.name ?? '',
    kind: isEmail ? 'email' : 'webhook',
    url: '',
    format: old?.format ?? 'json',
    token: '',
    to: old?.to.join(', ') ?? '',
    server: isEmail ? old.server : '',
    from: old?.from ?? '',
    tls: old?.tls ?? '',
    user: old?.user ?? '',
    password: '',
  };
}

export function requestOf(draft: Draft, replace: boolean): CreateAlertTarget {
  const { name, format } = draft;
  const optional = (text: string): string | undefined => text.trim() || undefined;
  if (draft.kind === 'webhook') return { name, replace, url: draft.url.trim(), format, token: optional(draft.token) };
  const user = optional(draft.user);
  return {
    name,
    replace,
    to: draft.to.split(/[\s,;]+/).filter(Boolean),
    server: draft.server.trim(),
    from: optional(draft.from),
    tls: draft.tls || undefined,
    user,
    password: user && draft.password,
  };
}

/** Secrets become placeholders. The URL is one of them, because its path is often the webhook's only credential. */
export function commandOf(request: CreateAlertTarget): string {
  const { name, replace, url, format, token, to, server, from, tls, user } = request;
  const options =
    url === undefined
      ? {
          email: to?.join(',') || 'ADDRESS',
          smtp: server || 'HOST',
          from,
          tls,
          user,
          'password-file': user && 'FILE',
        }
      : { webhook: 'URL', format: format !== 'json' && format, 'token-file': token && 'FILE' };
  return holm('alert target create', [name || 'NAME'], { replace, ...options });
}
