import { button, command, expectAccessible, field, link, row, submit } from './fixtures/page';
import { expect, test } from './fixtures/test';

test('a rule is added, explained and removed @sample', async ({ page, cluster }) => {
  await cluster.createVms({ name: 'till' }, { name: 'db' });
  await page.goto(cluster.url('security-groups?do=create'));
  await field(page, 'Name').fill('dbs');
  await submit(page, 'Create group');
  await link(page, 'Add rule to dbs').click();
  await field(page, 'Address or subnet').fill('10.86.0.0/16');
  await field(page, 'Ports').fill('90-80');
  await button(page.getByRole('dialog'), 'Add rule').click();
  await expect(page.getByRole('alert')).toContainText('not a valid range');
  await field(page, 'Ports').fill('22, 23');
  await cluster.sh(await command(page).innerText());
  await field(page, 'Ports').fill('5432');
  await submit(page, 'Add rule');
  for (const port of ['22', '23', '5432']) await expect(row(page, port)).toContainText('10.86.0.0/16');
  await expectAccessible(page);

  await page.goto(cluster.url('vms/db/network'));
  await link(page, 'Edit default').click();
  await field(page, 'Security group dbs').check();
  await submit(page, 'Save interface');
  await expect(row(page, 'default')).toContainText('dbs');

  await page.goto(cluster.url('security-groups?do=explain'));
  await field(page, 'From').fill('till');
  await field(page, 'To').fill('db');
  await field(page, 'Port').fill('5432');
  await expect(page.getByRole('dialog')).toContainText('The connection is allowed');
  await field(page, 'Port').fill('80');
  await expect(page.getByRole('dialog')).toContainText('The connection is blocked');
  expect(await cluster.sh(await command(page).innerText())).toContain('blocked');
  await submit(page, 'Done');

  await link(page, 'Remove rule 4 of dbs').click();
  await submit(page, 'Remove rule');
  await expect(row(page, '5432')).toHaveCount(0);
  await cluster.sh('holm vm set db --no-security-groups');
  await link(page, 'Delete dbs').click();
  await submit(page, 'Delete security group');
  await expect(page.getByText('No security groups')).toBeVisible();
});

test('a network gets IPv6, and a running VM gets a limited interface on it', async ({ page, cluster }) => {
  await cluster.createVms({ name: 'web' });
  await cluster.sh('holm network create backend');
  await page.goto(cluster.url('networks'));
  await link(page, 'Edit backend').click();
  await field(page, 'IPv6').check();
  await submit(page, 'Save settings');
  await expect(row(page, 'backend')).toContainText('::/64');

  await page.goto(cluster.url('vms/web/network?do=attach-interface'));
  await field(page, 'Network').selectOption('backend');
  await submit(page, 'Attach interface');
  await link(page, 'Edit backend').click();
  await field(page, 'Limit from the guest, in Mbit/s').fill('2.5');
  await cluster.sh(await command(page).innerText());
  await field(page, 'Limit towards the guest, in Mbit/s').fill('100');
  await submit(page, 'Save interface');
  await expect(row(page, 'backend')).toContainText('100 Mbit/s in, 2.5 Mbit/s out');
  await expectAccessible(page);
  await expect.poll(async () => (await cluster.vm('web')).pending ?? null).toBeNull();
  await link(page, 'Detach backend').click();
  await submit(page, 'Detach interface');
  await expect(row(page, 'backend')).toHaveCount(0);
});
