// Typed reads and writes. The compiler checks routes, parameters and bodies against the OpenAPI document.

import { signal } from '@preact/signals';
import type { paths } from '../../generated/api';
import { asProblem, Problem } from './problem';
import { jsonOf, type Outgoing, pause, randomUuid, send, sendForJson } from './transport';
import { addWait, type WaitOptions } from './waits';

type Method = 'get' | 'post' | 'put' | 'patch' | 'delete';
type Route<M extends Method> = {
  [P in keyof paths]: paths[P][M] extends { responses: unknown } ? P : never;
}[keyof paths];
type Json<T> = T extends { content: { 'application/json': infer Body } } ? Body : never;
type Responses<O> = O extends { responses: infer R } ? R : never;
type Reply<O, Status> = Json<Responses<O>[Extract<keyof Responses<O>, Status>]>;
/** Routes with a dry run use 200 for it, and 201 or 202 for the real write. */
type WriteReply<O> = [Reply<O, 201 | 202>] extends [never] ? Reply<O, 200> : Reply<O, 201 | 202>;
type Item<O> = Reply<O, 200> extends { items: (infer T)[] } ? T : never;

interface UntypedOptions {
  path?: unknown;
  query?: unknown;
  body?: unknown;
  project?: string;
  headers?: Record<string, string>;
  signal?: AbortSignal;
  limitMs?: number;
  /** Whether the request is for the top, even if the page manages a cell. */
  isDirect?: boolean;
}

interface Options<O> extends UntypedOptions {
  path?: O extends { parameters: { path: infer Path } } ? Path : never;
  query?: O extends { parameters: { query?: infer Query } } ? Query : never;
  body?: O extends { requestBody?: infer Body } ? Json<NonNullable<Body>> : never;
}

/** Long enough for the election of a leader on a slow machine. */
const RETRY_LIMIT_MS = 60_000;
const PAGE_SIZE = 1000;

/** While this is true, reads use the node's own copy of the state. The connection banner then reports it. */
export const isQuorumLost = signal(false);

function urlOf(route: string, { path, query }: UntypedOptions): string {
  const values = (path ?? {}) as Record<string, string>;
  const search = new URLSearchParams();
  for (const [name, value] of Object.entries(query ?? {})) {
    for (const one of [value ?? []].flat()) search.append(name, String(one));
  }
  const filled = route.replace(/\{(\w+)\}/g, (_, name: string) => encodeURIComponent(values[name] ?? ''));
  return search.size > 0 ? `${filled}?${search}` : filled;
}

/** The URL of a request whose body or response is not JSON. The method only tells the compiler which route is meant. */
export function routeUrl<M extends Method, P extends Route<M>>(
  _method: M,
  route: P,
  options: Pick<Options<paths[P][M]>, 'path' | 'query'> = {},
): string {
  return urlOf(route, options);
}

function outgoing(method: Method, options: UntypedOptions): Outgoing {
  const headers = { ...options.headers };
  if (options.project) headers['Holm-Project'] = options.project;
  if (options.body !== undefined) headers['Content-Type'] = 'application/json';
  const { signal, limitMs, isDirect } = options;
  return { method: method.toUpperCase(), headers, body: JSON.stringify(options.body), signal, limitMs, isDirect };
}

function withQuery(options: UntypedOptions, more: object): UntypedOptions {
  return { ...options, query: { ...(options.query ?? {}), ...more } };
}

async function get<T>(route: string, options: UntypedOptions): Promise<T> {
  if (isQuorumLost.peek()) {
    try {
      return await sendForJson(urlOf(route, withQuery(options, { consistency: 'stale' })), outgoing('get', options));
    } catch (error) {
      // Some routes do not have this parameter.
      if (asProblem(error).code !== 'invalid_query') throw error;
    }
  }
  return sendForJson(urlOf(route, options), outgoing('get', options));
}

export function read<P extends Route<'get'>>(
  route: P,
  options: Options<paths[P]['get']> = {},
): Promise<Reply<paths[P]['get'], 200>> {
  return get(route, options);
}

/** Reads every page of a list. */
export async function list<P extends Route<'get'>>(
  route: P,
  options: Options<paths[P]['get']> = {},
): Promise<Item<paths[P]['get']>[]> {
  type Page = { items: Item<paths[P]['get']>[]; next?: string | null };
  const items: Page['items'] = [];
  let marker: Page['next'];
  do {
    const page: Page = await get(route, withQuery(options, { limit: PAGE_SIZE, marker }));
    items.push(...page.items);
    marker = page.next;
  } while (marker);
  return items;
}

/** Asks what a write would do, without doing it. */
export function dryRun<P extends Route<'post'>>(
  route: P,
  options: Options<paths[P]['post']>,
): Promise<Reply<paths[P]['post'], 200>> {
  return sendForJson(urlOf(route, withQuery(options, { dry_run: true })), outgoing('post', options));
}

/** Sends a request that is not safe to repeat. It has no idempotency key, so `holm ui` does not repeat it either. */
export function postOnce<P extends Route<'post'>>(
  route: P,
  options: Options<paths[P]['post']>,
): Promise<Reply<paths[P]['post'], 200>> {
  return sendForJson(urlOf(route, options), outgoing('post', options));
}

/**
 * Performs a write at most once. It is repeated with the same idempotency key while the cluster has no leader.
 * If its work continues, a notice reports the result. With `onProgress`, the caller waits for the end and reports it.
 */
export async function write<M extends Exclude<Method, 'get'>, P extends Route<M>>(
  method: M,
  route: P,
  options: Options<paths[P][M]> & WaitOptions & { retryLimitMs?: number },
): Promise<WriteReply<paths[P][M]>> {
  const request = outgoing(method, { ...options, headers: { ...options.headers, 'Idempotency-Key': randomUuid() } });
  const deadline = performance.now() + (options.retryLimitMs ?? RETRY_LIMIT_MS);
  let isOutcomeUnknown = false;
  for (;;) {
    try {
      const response = await send(urlOf(route, options), request);
      const reply = await jsonOf<WriteReply<paths[P][M]>>(response, request);
      return addWait(response, reply, options).then(() => reply);
    } catch (error) {
      const problem = asProblem(error);
      if (!problem.isTemporary) throw error;
      isOutcomeUnknown ||= problem.isOutcomeUnknown;
      if (performance.now() > deadline) throw isOutcomeUnknown ? outcomeUnknown(problem) : problem;
      await pause(1000, options.signal);
    }
  }
}

function outcomeUnknown(last: Problem): Problem {
  return new Problem(
    'outcome_unknown',
    `The request may or may not have taken effect. Last error: ${last.message}`,
    'When the page is live again, check the result before you repeat the request.',
  );
}
