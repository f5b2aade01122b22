import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { read } from '../api/client';
import { sessionSecret, storeSessionSecret } from '../api/transport';
import { resumeSession, session } from './session';

const respondWith = (respond: () => Response) => vi.stubGlobal('fetch', async () => respond());
const refusal = (status: number, code: string) => () => Response.json({ code, detail: 'refused' }, { status });
const running = () => Response.json({ name: 'ada', role: 'administrator', revision: 7 });

const OUTAGES: Record<string, () => Response> = {
  'a refused connection': () => {
    throw new TypeError('Failed to fetch');
  },
  'a response that is cut off': () => new Response('{"na'),
  'an error of a proxy': () => new Response('Bad Gateway', { status: 502 }),
  'a cluster without a leader': refusal(503, 'unavailable'),
};

beforeEach(async () => {
  const stored = new Map<string, string>();
  vi.stubGlobal('localStorage', {
    getItem: (key: string) => stored.get(key) ?? null,
    setItem: (key: string, value: string) => stored.set(key, value),
    removeItem: (key: string) => stored.delete(key),
  });
  vi.stubGlobal('location', { host: 'n1:7460', hash: '' });
  storeSessionSecret('secret');
  respondWith(running);
  await resumeSession();
});

afterEach(() => vi.unstubAllGlobals());

test.each(Object.entries(OUTAGES))('the session survives %s, also with a reload', async (_, outage) => {
  respondWith(outage);
  await expect(read('/v1/cluster')).rejects.toMatchObject({ isTemporary: true });
  expect(session.value.state).toBe('signed-in');
  await resumeSession();
  expect(session.value.state).toBe('unreachable');
  respondWith(running);
  await resumeSession();
  expect([session.value.state, sessionSecret()]).toEqual(['signed-in', 'secret']);
});

test('a refused secret ends the session', async () => {
  respondWith(refusal(401, 'unauthenticated'));
  await expect(read('/v1/cluster')).rejects.toMatchObject({ code: 'unauthenticated' });
  expect([session.value.state, sessionSecret()]).toEqual(['signed-out', null]);
});
