import { afterEach, expect, test, vi } from 'vitest';
import { uploadImage } from './upload';

afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllGlobals();
});

test('a session is active until the node has converted its upload, and no longer', async () => {
  vi.useFakeTimers();
  vi.stubGlobal('localStorage', { getItem: () => 'secret' });
  let reports = 0;
  const converting = new Promise<(response: Response) => void>((onImport) => {
    vi.stubGlobal('fetch', async (_: string, { method, headers }: RequestInit) => {
      if (new Headers(headers).has('Holm-Active')) reports += 1;
      return method === 'POST' ? new Promise<Response>(onImport) : Response.json({ received_bytes: 4 });
    });
  });
  const upload = { file: new File(['disk'], 'till.vmdk'), name: 'till', project: 'default', sha256: '' };
  const image = uploadImage(upload, () => {}, new AbortController().signal);
  const respond = await converting;
  await vi.advanceTimersByTimeAsync(60_000);
  expect(reports).toBeGreaterThanOrEqual(30);

  respond(Response.json({ name: 'till' }));
  await image;
  reports = 0;
  await vi.advanceTimersByTimeAsync(60_000);
  expect(reports).toBe(0);
});
