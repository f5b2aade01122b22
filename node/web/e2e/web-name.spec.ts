import { command, expectAccessible, field, goTo, link, submit } from './fixtures/page';
import { freePort } from './fixtures/port';
import { expect, test } from './fixtures/test';

test('an administrator sets and deletes the web name @sample', async ({ page, newCluster }) => {
  const cluster = await newCluster(1);
  const pem = await cluster.sh(
    'openssl req -x509 -newkey rsa:2048 -nodes -keyout - -days 5 -subj /CN=holm -addext subjectAltName=DNS:localhost',
  );
  await page.goto(cluster.url());
  await goTo(page, 'Sign-on');
  const section = page.getByRole('region', { name: 'Web name' });
  await link(section, 'Set web name').click();
  await page.getByLabel('DNS name').fill('localhost');
  await page.getByLabel('Port', { exact: true }).fill(String(await freePort()));
  // PowerShell saves text in this form.
  const buffer = Buffer.from(`\ufeff${pem.replaceAll('\n', '\r\n')}`, 'utf16le');
  await page
    .getByLabel('Certificate', { exact: true })
    .setInputFiles({ name: 'both.pem', mimeType: 'text/plain', buffer });
  await expectAccessible(page);
  await submit(page, 'Save');
  await expect(section.getByText('valid', { exact: true })).toBeVisible();
  await expect(section).toContainText('serving');

  await link(section, 'Edit web name').click();
  await field(page, 'Trusted proxies').fill('127.0.0.1');
  await submit(page, 'Save');
  await expect(section).toContainText(/valid.*Trusted proxies127\.0\.0\.1/);

  await link(section, 'Edit web name').click();
  await field(page, 'Remove the stored certificate').check();
  await expect(command(page)).toContainText('--trusted-proxy 127.0.0.1 --no-certificate');
  await submit(page, 'Save');
  await expect(section).toContainText('The proxy ends TLS');

  await link(section, 'Delete web name').click();
  await submit(page, 'Delete web name');
  await expect(section).toContainText('No web name');
});
