import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type AddressInfo, connect } from 'node:net';
import { createServer } from 'node:tls';
import { button, expectAccessible, field, goTo, link, row, signIn, submit } from './fixtures/page';
import { expect, test } from './fixtures/test';

test.use({ ignoreHTTPSErrors: true });

test('the audit log is filtered by person, VM and time, and exported @sample', async ({ page, newCluster }) => {
  const cluster = await newCluster(1);
  await cluster.createVms({ name: 'till' });
  await cluster.sh('holm vm set till --protect');
  await cluster.close();
  const { hostname, port } = new URL(cluster.url('access'));
  // The start of a TLS record, and no more.
  const broken = connect(Number(port), hostname).end('\x16\x03\x01\x00\x01\x00').resume();
  await new Promise((resolve) => broken.on('error', resolve).on('close', resolve));
  // The log was at this address in earlier releases.
  await page.goto(cluster.url('access?since=2020-01-01T00:00'));
  await signIn(page, await cluster.sh('holm access token create anna --role administrator'));

  const log = page.getByRole('main');
  const change = row(page, 'Change VM till: protection on');
  await expect(change).toBeVisible();
  await expect(page).toHaveURL(/\/ui\/audit\?/);
  await expect(row(page, 'connect')).toHaveCount(0);
  await expectAccessible(page);
  await log.getByLabel('Show failed handshakes').check();
  await expect(row(page, 'connect').first()).toBeVisible();

  for (const [label, other, matching] of [
    ['VM', 'scale', 'till'],
    ['Person', 'anna', 'admin'],
    ['Since', '2999-01-01T00:00', '2020-01-01T00:00'],
    ['Until', '2020-01-02T00:00', '2999-01-01T00:00'],
  ] as const) {
    await log.getByLabel(label, { exact: true }).fill(other);
    await expect(log.getByText('No records match.')).toBeVisible();
    await log.getByLabel(label, { exact: true }).fill(matching);
    await expect(change).toBeVisible();
  }

  await log.getByLabel('Period').selectOption('Last 24 hours');
  await expect(log.getByLabel('Since')).toBeHidden();
  await expect(change).toBeVisible();
  const download = page.waitForEvent('download');
  await button(page, 'Export as CSV').click();
  const text = readFileSync(await (await download).path(), 'utf8');
  expect(text).toMatch(/^\ufeff"Time \(UTC\)","Action".*\r\n/);
  expect(text).toContain('"Change VM till: protection on","admin","accepted"');
  expect(text).not.toContain('anna');
});

test('the audit log goes to a log server until an administrator stops it', async ({ page, newCluster }) => {
  const cluster = await newCluster(1);
  await cluster.close();
  const key = await cluster.sh(`openssl req -x509 -newkey rsa:2048 -nodes -keyout - -out logs.pem -subj /CN=logs \
    -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE`);
  const cert = await cluster.sh('cat logs.pem');
  let received = '';
  const server = createServer({ key, cert }, (socket) => {
    socket.on('error', () => {}).unref();
    socket.on('data', (chunk) => {
      received += chunk;
    });
  }).unref();
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;

  await page.goto(await cluster.proxy());
  await goTo(page, 'Audit log');
  const section = page.getByRole('region', { name: 'Log server' });
  await link(section, 'Set log server').click();
  await field(page, 'Server').fill(address);
  await button(page, 'Test and save').click();
  await expect(page.getByRole('dialog').getByRole('alert')).toContainText('not saved');
  await expectAccessible(page);
  await field(page, 'Certificate authority').setInputFiles({
    name: 'ca.pem',
    mimeType: 'text/plain',
    buffer: Buffer.from(cert),
  });
  await submit(page, 'Test and save');
  await expect(section).toContainText(address);
  await expect.poll(() => received).toContain('Set the log server');

  await link(section, 'Stop sending').click();
  await submit(page, 'Stop sending');
  await expect(section).toContainText('This is off');
  server.close();
});
