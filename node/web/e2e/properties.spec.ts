import type { Image } from '../src/api/types';
import { diskImage } from './fixtures/cluster';
import { button, chooseAction, command, expectAccessible, field, link, row, submit } from './fixtures/page';
import { expect, test } from './fixtures/test';

test('an edit of metadata keeps the changes of other users @sample', async ({ page, cluster }) => {
  const metadata = { 'openstack:key_name': 'ann', owner: 'ann', rack: '4' };
  await cluster.createVms({ name: 'db', off: true, metadata });
  await page.goto(cluster.url('vms/db'));
  await expect(row(page, 'owner')).toContainText('ann');
  await chooseAction(page, 'Edit details');
  await button(page, 'Remove rack').click();
  await button(page, 'Add key').click();
  await expect(field(page, 'Key 3')).toBeFocused();
  await page.keyboard.type('owner');
  await expect(page.getByText('This key is already in the list.')).toBeVisible();
  await expectAccessible(page);
  await field(page, 'Key 3').fill('site');
  await field(page, 'Value 3').fill('New York');
  await expect(command(page)).toHaveText("holm vm set db --metadata 'site=New York' --metadata rack-");

  await cluster.sh('holm vm set db --metadata owner=ben');
  await submit(page, 'Save');
  await expect(row(page, 'site')).toContainText('New York');
  expect((await cluster.vm('db')).metadata).toEqual({ 'openstack:key_name': 'ann', owner: 'ben', site: 'New York' });
});

test('an image is queued, completed and edited', async ({ page, cluster }) => {
  const queued = page.getByRole('region', { name: 'Queued images' });
  await page.goto(cluster.url('images'));
  await link(page, 'Queue image').click();
  await field(page, 'Name').fill('next');
  await button(page, 'Add key').click();
  await field(page, 'Key 1').fill('os_admin_user');
  await field(page, 'Value 1').fill('ann');
  await expect(command(page)).toHaveText('holm image queue next --property os_admin_user=ann');
  await submit(page, 'Queue image');
  await expect(queued).toContainText('next');
  await expectAccessible(page);

  await link(page, 'Upload next').click();
  await field(page, 'File').setInputFiles({
    name: 'disk.raw',
    mimeType: 'application/octet-stream',
    buffer: diskImage(2),
  });
  await expect(command(page)).toHaveText('holm image import ./disk.raw --name next');
  await submit(page, 'Upload image');
  await expect(queued).toHaveCount(0);

  await link(page, 'Edit next').click();
  await expect(button(page, 'Save')).toBeDisabled();
  await expect(field(page, 'Value 1')).toHaveValue('ann');
  await field(page, 'Name').fill('stable');
  await field(page, 'Value 1').fill('ben');
  await expect(command(page)).toHaveText('holm image set next --name stable --property os_admin_user=ben');
  await submit(page, 'Save');
  await expect(row(page, 'stable')).toContainText('Disk of 2 MiB');
  expect((await cluster.api<Image>('GET', '/v1/images/stable')).properties).toEqual({ os_admin_user: 'ben' });
});

test('queued images are renamed and deleted by the forms and by their commands', async ({ page, cluster }) => {
  await cluster.sh('holm image queue one; holm image queue two');
  await page.goto(cluster.url('images'));
  await link(page, 'Edit one').click();
  await field(page, 'Name').fill('from-command');
  await expect(command(page)).toContainText('from-command');
  await cluster.sh(await command(page).innerText());
  await field(page, 'Name').fill('from-form');
  await submit(page, 'Save');

  await link(page, 'Delete from-form').click();
  await submit(page, 'Delete queued image');
  await link(page, 'Delete two').click();
  await cluster.sh(await command(page).innerText());
  await expect(page.getByRole('region', { name: 'Queued images' })).toHaveCount(0);
});
