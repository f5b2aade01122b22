import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { button, command, expectAccessible, field, goTo, link, recordNotices, row, submit } from './fixtures/page';
import { test as base, expect } from './fixtures/test';

const DESCRIPTION = '<img src=x onerror="throw new Error(1)">';

interface Receiver {
  origin: string;
  /** The status of its responses. */
  status: number;
  requests: { url?: string; authorization?: string; body: string }[];
}

const test = base.extend<{ receiver: Receiver }>({
  // biome-ignore lint/correctness/noEmptyPattern: Playwright reads a fixture's dependencies from this pattern.
  receiver: async ({}, use) => {
    const receiver: Receiver = { origin: '', status: 200, requests: [] };
    const server = createServer(async (request, response) => {
      const body = await text(request);
      receiver.requests.push({ url: request.url, authorization: request.headers.authorization, body });
      response.writeHead(receiver.status).end();
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    receiver.origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    await use(receiver);
    server.close().closeAllConnections();
  },
});

test('a webhook is added, tested, alerted and deleted @sample', async ({ page, newCluster, receiver }) => {
  const cluster = await newCluster(1);
  await cluster.createVms({ name: 'till', description: DESCRIPTION });
  await page.goto(await cluster.proxy());
  await goTo(page, 'Alerts');
  await expect(page.getByText('Alerts are off')).toBeVisible();
  const noticeTexts = await recordNotices(page);

  await link(page, 'Add target').click();
  await field(page, 'Name').fill('ops');
  await field(page, 'URL').fill(`${receiver.origin}/secret-path`);
  await field(page, 'Bearer token').fill('secret-token');
  await expect(command(page)).toHaveText('holm alert target create ops --webhook URL --token-file FILE');
  await submit(page, 'Add target');
  await expect(row(page, 'ops')).toContainText('no alerts sent yet');

  receiver.status = 503;
  await link(page, 'Test ops').click();
  const sent = page.waitForRequest('**/v1/alert-targets/ops/test');
  await button(page, 'Send test').click();
  // With this header, `holm ui` would repeat the request on another node.
  expect((await sent).headers()).not.toHaveProperty('idempotency-key');
  await expect(page.getByRole('alert')).toContainText(/The test from n1 failed: .*503/);
  receiver.status = 200;
  await submit(page, 'Send test');
  await expect.poll(noticeTexts).toContain(`${receiver.origin} accepted the test message from n1.`);
  const expected = { url: '/secret-path', authorization: 'Bearer secret-token' };
  expect(receiver.requests).toMatchObject([expected, expected]);

  receiver.status = 503;
  await link(page, 'Edit policy').click();
  await field(page, 'Grouping').fill('0');
  await field(page, 'Backup age').fill('1 s');
  // The disk of the test machine must not raise an alert.
  await field(page, 'Disk usage').fill('100');
  await expect(command(page)).toHaveText('holm alert policy set --group 0s --disk-percent 100 --backup-max-age 1s');
  await submit(page, 'Save');
  const firing = page.getByRole('region', { name: 'Firing' });
  await expect(firing).toContainText('VM till needs a backup: none is recorded');
  await expect(firing.getByText(DESCRIPTION, { exact: true })).toBeVisible();
  await expect(firing.locator('img')).toHaveCount(0);
  await expect(row(page, 'ops')).toContainText(/failing.*undelivered alert.*503/);
  await expectAccessible(page);

  await link(page, 'Replace ops').click();
  await field(page, 'URL').fill(`${receiver.origin}/other`);
  await submit(page, 'Replace target');
  // Any earlier, and a retry could deliver the alert to the old URL.
  receiver.status = 200;
  await expect(row(page, 'ops')).toContainText('Last sent');
  expect(receiver.requests.at(-1)).toMatchObject({ url: '/other', body: expect.stringContaining('backup-too-old') });

  await cluster.sh('holm alert policy set --backup-max-age 1d');
  await cluster.api('POST', '/v1/vms/till/backup/stored', {});
  await expect(page.getByRole('region', { name: 'Recently resolved' })).toContainText('till');

  await link(page, 'Delete ops').click();
  await expect(page.getByRole('dialog')).toContainText('This is the last target, so Holm turns alerts off');
  await submit(page, 'Delete target');
  await expect(page.getByText('Alerts are off')).toBeVisible();
  await link(page.getByRole('main'), 'till').click();
  await expect(page.getByText('Last backup').locator('..').locator('time')).toBeVisible();
});

test('a failover that recreated a disk stays visible as a loss', async ({ page, newCluster, receiver }) => {
  const cluster = await newCluster(3);
  await cluster.createVms({ name: 'cache', availability: 'failover', disk_loss: 'recreate' });
  await cluster.sh(`holm alert target create ops --webhook ${receiver.origin}
    holm alert policy set --group 0s --disk-percent 100`);
  const { node } = await cluster.vm('cache');
  await page.goto(cluster.url('alerts', node === 'n1' ? 'n2' : 'n1'));
  await cluster.kill(node ?? '');
  const resolved = page.getByRole('region', { name: 'Recently resolved' });
  await expect(resolved).toContainText(/cache.*runs again.*disk is recreated from its image/, { timeout: 180_000 });
  await expectAccessible(page);
});
