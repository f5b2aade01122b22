import type { Page } from '@playwright/test';
import type { TrashItem } from '../src/api/types';
import {
  button,
  chooseAction,
  command,
  expectAccessible,
  field,
  goTo,
  link,
  notices,
  recordNotices,
  row,
  submit,
} from './fixtures/page';
import { expect, test } from './fixtures/test';

async function deleteVm(page: Page, name: string): Promise<void> {
  await chooseAction(page, 'Delete');
  await expect(page.getByRole('dialog')).toContainText('The trash keeps the data for 1 day');
  await submit(page, `Delete ${name}`);
  await expect(page.getByText('No VMs yet')).toBeVisible();
}

test('a deleted VM returns from the trash @sample', async ({ page, cluster }) => {
  await cluster.sh('holm volume create data --size 1G');
  await cluster.createVms({ name: 'web', tags: ['shop'], volumes: ['data'] });
  const { id } = await cluster.vm('web');
  await page.goto(cluster.url('vms/web'));
  const shownNotices = await recordNotices(page);
  await deleteVm(page, 'web');
  expect(await shownNotices()).toContain('Deleting web. The trash keeps the data for up to 1 day.');

  await goTo(page, 'Trash');
  await cluster.sh('holm volume delete data --delete-data');
  await expect(link(page, 'Restore data')).toBeVisible();
  await expectAccessible(page);
  await link(page, 'Restore web').click();
  await field(page, 'Name').fill('web-2');
  await field(page, 'Leave the VM off').check();
  await expect(command(page)).toHaveText(/^holm trash restore \S+ --name web-2 --off$/);
  await expectAccessible(page);
  await submit(page, 'Restore');
  await expect(notices(page)).toContainText('one of the volumes that the VM had was deleted');
  await expect(row(page, 'web')).toHaveCount(0);
  expect(await cluster.vm('web-2')).toMatchObject({ id, tags: ['shop'], power: 'off' });

  await link(page, 'Restore data').click();
  await submit(page, 'Restore');
  await goTo(page, 'Volumes');
  await expect(row(page, 'data')).toContainText('available');
  await link(page, 'Delete data').click();
  await field(page, 'Skip the trash').check();
  await expect(command(page)).toHaveText('holm volume delete data --delete-data --purge');
  await submit(page, 'Delete volume');
  await expect(page.getByText('No volumes yet')).toBeVisible();
  expect(await cluster.items('/v1/trash')).toEqual([]);
});

test('a copy that a migration has left is marked as older', async ({ page, cluster }) => {
  await cluster.createVms({ name: 'web', node: 'n1' });
  await cluster.sh('holm vm set web --any-node && holm vm migrate web --node n2 && holm vm delete web');
  await page.goto(cluster.url('trash'));
  await expect(link(page, 'Restore web')).toHaveCount(2);
  await link(row(page, 'older copy'), 'Restore web').click();
  await expect(page.getByRole('dialog')).toContainText('The VM returns on n1');
  await link(page, 'Restore the newer copy').click();
  await expect(page.getByRole('dialog')).toContainText('The VM returns on n2');
  await expect(link(page, 'Restore the newer copy')).toHaveCount(0);
});

test('a purged VM skips the trash', async ({ page, cluster }) => {
  await cluster.createVms({ name: 'web' });
  await page.goto(cluster.url('vms/web?do=delete'));
  await field(page, 'Skip the trash').check();
  await expect(page.getByRole('dialog')).toContainText('This permanently deletes 1 VM and 1 root disk (1 GiB).');
  await expect(command(page)).toHaveText('holm vm delete web --purge');
  await submit(page, 'Delete web');
  await expect(page.getByText('No VMs yet')).toBeVisible();
  expect(await cluster.items('/v1/trash')).toEqual([]);
});

test('replaced disks are given back, and an item is deleted', async ({ page, cluster }) => {
  await cluster.createVms({ name: 'db' });
  await cluster.sh('holm snapshot create db early && holm snapshot restore db early');
  await page.goto(cluster.url('trash'));
  await expect(row(page, 'db')).toContainText('Replaced by a restore');
  const ids = async (): Promise<string[]> => (await cluster.items<TrashItem>('/v1/trash')).map((item) => item.id);
  const [first] = await ids();
  await link(page, 'Restore db').click();
  await field(page, 'Replace the disks of the VM').check();
  await expect(command(page)).toHaveText(`holm trash restore ${first} --replace-disk`);
  await submit(page, 'Replace disks');
  await expect.poll(ids).not.toContain(first);

  await page.reload();
  await link(page, 'Delete db').click();
  await submit(page, 'Delete item');
  await expect(page.getByText('The trash is empty')).toBeVisible();
});

test('the trash is turned off, and deletions report that', async ({ page, newCluster }) => {
  const cluster = await newCluster(1);
  await cluster.createVms({ name: 'web' });
  await page.goto(cluster.url('trash?do=edit-policy'));
  await field(page, 'Time in the trash').fill('400 d');
  await expect(button(page, 'Save')).toBeDisabled();
  await field(page, 'Time in the trash').fill('7 d');
  await expect(command(page)).toHaveText('holm cluster policy set --trash 7d');
  await cluster.sh(await command(page).innerText());
  await field(page, 'Time in the trash').fill('off');
  await expect(page.getByRole('dialog')).toContainText('The present items keep their time');
  await submit(page, 'Save');
  await expect(page.getByRole('region', { name: 'Policy' })).toContainText('The trash is off.');

  await page.goto(cluster.url('vms/web?do=delete'));
  await expect(page.getByRole('dialog')).toContainText('The trash is off, so Holm permanently deletes the data.');
  await expect(field(page, 'Skip the trash')).toHaveCount(0);
});
