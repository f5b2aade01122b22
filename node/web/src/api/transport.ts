// Sends one HTTP request with the session's secret, and turns every failure into a Problem.

import { signal } from '@preact/signals';
import { noResponse, type Problem, problemOf } from './problem';
import { apiUrl } from './remote';

const SECRET_KEY = 'holm.session';
/** Longer than the ten seconds after which a node responds in any case. */
const RESPONSE_LIMIT_MS = 30_000;

/** The latest refusal of the stored secret. */
export const sessionRefusal = signal<Problem | undefined>(undefined);

/** Every request has these headers, unless it sets them itself. */
export const defaultHeaders: Record<string, string> = {};

export function sessionSecret(): string | null {
  return localStorage.getItem(SECRET_KEY);
}

export function storeSessionSecret(secret: string | null): void {
  if (secret === null) localStorage.removeItem(SECRET_KEY);
  else localStorage.setItem(SECRET_KEY, secret);
}

export interface Outgoing {
  method?: string;
  headers?: Record<string, string>;
  body?: BodyInit;
  signal?: AbortSignal;
  /** Time limit for the headers of the response. */
  limitMs?: number;
  /** Whether the request is for the node that serves the page, even if the page manages a cell. */
  isDirect?: boolean;
}

export async function send(url: string, outgoing: Outgoing = {}): Promise<Response> {
  const { limitMs = RESPONSE_LIMIT_MS, isDirect, ...init } = outgoing;
  const secret = sessionSecret();
  const headers = { ...defaultHeaders, ...(secret ? { 'Holm-Session': secret } : {}), ...init.headers };
  const abort = new AbortController();
  const timer = setTimeout(() => abort.abort(), limitMs);
  const signal = init.signal ? AbortSignal.any([init.signal, abort.signal]) : abort.signal;
  let response: Response;
  try {
    response = await fetch(isDirect ? url : apiUrl(url), { ...init, headers, signal, cache: 'no-store' });
  } catch {
    init.signal?.throwIfAborted();
    throw noResponse();
  } finally {
    clearTimeout(timer);
  }
  if (response.ok) return response;
  const problem = await problemOf(response);
  // Another tab may have signed in while this request was under way.
  if (response.status === 401 && !init.headers?.Authorization && secret === sessionSecret()) {
    sessionRefusal.value = problem;
  }
  throw problem;
}

/** Like `send`, for a response in JSON. */
export async function sendForJson<T>(url: string, init: Outgoing = {}): Promise<T> {
  return jsonOf(await send(url, init), init);
}

/** A body that is cut off counts as no response. */
export async function jsonOf<T>(response: Response, init: Outgoing): Promise<T> {
  try {
    return response.status === 204 ? (undefined as T) : await response.json();
  } catch {
    init.signal?.throwIfAborted();
    throw noResponse();
  }
}

/** Resolves after `ms`, or as soon as `signal` is aborted. */
export function pause(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const finish = (): void => {
      clearTimeout(timer);
      signal?.removeEventListener('abort', finish);
      resolve();
    };
    const timer = setTimeout(finish, signal?.aborted ? 0 : ms);
    signal?.addEventListener('abort', finish);
  });
}

/** A random UUID. `crypto.randomUUID` is not available on the plain HTTP pages of an open cluster. */
export function randomUuid(): string {
  const hex = Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) => byte.toString(16).padStart(2, '0'));
  return hex.join('').replace(/^(.{8})(.{4}).(.{3}).(.{3})/, '$1-$2-4$3-8$4-');
}
