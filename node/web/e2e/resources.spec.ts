import { createHash } from 'node:crypto';
import { diskImage } from './fixtures/cluster';
import { button, command, expectAccessible, field, goTo, link, pageHead, row, submit } from './fixtures/page';
import { expect, test } from './fixtures/test';

test('an upload shows progress and survives a broken connection', async ({ page, cluster }) => {
  const buffer = diskImage(3).fill('not zeros', 512);
  await page.goto(cluster.url('images'));
  await link(page, 'Upload image').click();
  await field(page, 'File').setInputFiles({ name: "Ann's disk.raw", mimeType: 'application/octet-stream', buffer });
  await expect(command(page)).toHaveText(`holm image import './Ann'\\''s disk.raw' --name Ann-s-disk`);

  await field(page, 'SHA-256').fill('0'.repeat(64));
  await button(page, 'Upload image').click();
  await expect(page.getByRole('alert')).toContainText('SHA-256');

  const laterParts = /\/v1\/uploads\/.*offset=[1-9]/;
  await page.route(laterParts, (route) => route.abort());
  await field(page, 'SHA-256').fill(createHash('sha256').update(buffer).digest('hex'));
  const cut = page.waitForEvent('requestfailed', (request) => laterParts.test(request.url()));
  await button(page, 'Upload image').click();
  await expect(page.getByText('Sent 256 KiB of 3 MiB')).toBeVisible();
  await cut;
  await page.unroute(laterParts);
  await expect(row(page, 'Ann-s-disk')).toContainText('Disk of 3 MiB');
  await expect(page.getByRole('dialog')).toBeHidden();
  await expectAccessible(page);

  await link(page, 'Delete Ann-s-disk').click();
  await submit(page, 'Delete image');
  await expect(row(page, 'Ann-s-disk')).toHaveCount(0);
});

test('a volume is created, attached, detached and deleted @sample', async ({ page, cluster }) => {
  await cluster.createVms({ name: 'db', off: true });
  await page.goto(cluster.url('volumes?do=create'));
  await field(page, 'Name').fill('data');
  await field(page, 'Size (GiB)').fill('1');
  await expect(command(page)).toHaveText('holm volume create data --size 1G');
  await submit(page, 'Create volume');

  await page.goto(cluster.url('vms/db/disks?do=attach'));
  await submit(page, 'Attach volume');
  await goTo(page, 'Volumes');
  await expect(row(page, 'data')).toContainText('in-use');
  await expectAccessible(page);
  await link(row(page, 'data'), 'db').click();
  await expect(pageHead(page)).toContainText('db');
  await link(page, 'Detach data').click();
  await submit(page, 'Detach volume');

  await goTo(page, 'Volumes');
  await link(page, 'Delete data').click();
  await expect(page.getByRole('dialog')).toContainText('This deletes this volume of 1 GiB. The trash keeps the data');
  await submit(page, 'Delete volume');
  await expect(page.getByText('No volumes yet')).toBeVisible();
});

test('a network is created and deleted by keyboard', async ({ page, cluster }) => {
  await page.goto(cluster.url('networks'));
  await link(page, 'Create network').press('Enter');
  await expect(field(page, 'Name')).toBeFocused();
  await page.keyboard.press('Escape');
  await expect(link(page, 'Create network')).toBeFocused();
  await expect(page).toHaveURL(cluster.url('networks'));

  await page.keyboard.press('Enter');
  await expect(field(page, 'Name')).toBeFocused();
  await page.keyboard.type('tills');
  await page.keyboard.press('Tab');
  await expect(field(page, 'Kind')).toBeFocused();
  await page.keyboard.press('Tab');
  await page.keyboard.type('10.90.0.0/24');
  await page.keyboard.press('Enter');
  await expect(row(page, 'tills')).toContainText('10.90.0.0/24');
  await expect(page.getByRole('dialog')).toBeHidden();
  await expectAccessible(page);

  await link(page, 'Delete tills').press('Enter');
  await button(page, 'Delete network').press('Enter');
  await expect(row(page, 'tills')).toHaveCount(0);
});

test('an SSH key is added by the form and by its command', async ({ page, cluster }) => {
  await page.goto(cluster.url('access?do=add-key'));
  await field(page, 'Public key').fill(`ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${'A'.repeat(43)} Ann's laptop`);
  await field(page, 'Name').fill('from-command');
  await expect(command(page)).toContainText('from-command');
  await cluster.sh(await command(page).innerText());
  await field(page, 'Name').fill('from-form');
  await submit(page, 'Add SSH key');
  for (const name of ['from-command', 'from-form']) {
    await expect(row(page, name)).toContainText('SHA256:');
    await link(page, `Delete ${name}`).click();
    await submit(page, 'Delete SSH key');
  }
  await expect(page.getByText('No SSH keys')).toBeVisible();
});
