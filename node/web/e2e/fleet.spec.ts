import {
  button,
  chooseFromMenu,
  command,
  expectAccessible,
  field,
  goTo,
  link,
  pageHead,
  row,
  submit,
} from './fixtures/page';
import { expect, test } from './fixtures/test';

const SITE = `version: 1
name: shop
vms:
  - name: cashier
    image: debian
    memory: \${memory}
    disk: 1G
`;

test('a cell joins, gets a rollout, and shows its health, backups and revision @sample', async ({
  page,
  newCluster,
}) => {
  const [top, cell] = [await newCluster(1), await newCluster(1)];
  await cell.createVms({ name: 'till' });
  await Promise.all([top.close(), cell.close()]);
  const proxy = await top.proxy();
  await page.goto(proxy.replace(/#.*/, ''));
  await expect(page.getByText('Open the link that holm ui printed')).toBeVisible();
  await page.goto(proxy);
  await goTo(page, 'Cells');
  await link(page, 'Add cell').click();
  await button(page, 'Create token').click();
  const token = await page.getByRole('figure', { name: 'Token' }).getByRole('code').innerText();
  await submit(page, 'Done');

  const site = await page.context().newPage();
  await site.goto(await cell.proxy());
  await goTo(site, 'Cells');
  await link(site, 'Join a top').click();
  await field(site, 'Token').fill(token);
  await field(site, 'Name of this cell').fill('harbour');
  await submit(site, 'Join');
  await expect(site.getByRole('region', { name: 'This site' })).toContainText('as its cell harbour');
  await link(site, 'Limit the link').click();
  await expect(field(site, 'Heartbeat interval')).toHaveValue('5 s');
  await field(site, 'Heartbeat interval').fill('2m');
  await expect(site.locator('body')).toContainText('--interval 2min');
  await submit(site, 'Save');
  await expect(site.getByRole('region', { name: 'This site' })).toContainText('Every 2 min');
  await site.close();

  await expect(row(page, 'harbour')).toContainText(/connected.*1 of 1 up.*1 VM has none.*No rollout/);
  await expect(row(page, 'harbour').locator('[data-label=Release]')).toHaveText(/^\d+\.\d+\.\d+/);
  await chooseFromMenu(row(page, 'harbour'), 'Edit labels');
  await button(page, 'Add key').click();
  await field(page, 'Key 1').fill('region');
  await field(page, 'Value 1').fill('north');
  await submit(page, 'Save');

  await link(page, 'Rollouts').click();
  await link(page, 'Plan rollout').click();
  await field(page, 'Site file').fill(SITE);
  await field(page, 'Only cells with this label').fill('region=north');
  await page.getByText('Variables and further files').click();
  await button(page, 'Add key').click();
  await field(page, 'Key 1').fill('memory');
  await field(page, 'Value 1').fill('900G');
  await expectAccessible(page);
  await button(page, 'Show plan').click();
  await expect(page.getByRole('region', { name: 'Plan for harbour' })).toContainText('This would fail');
  await expect(button(page, 'Start in 1 cell')).toBeDisabled();
  await button(page, 'Back to the settings').click();
  await page.getByText('Variables and further files').click();
  await field(page, 'Value 1').fill('1G');
  await button(page, 'Show plan').click();
  await expect(page.getByRole('region', { name: 'Plan for harbour' })).toContainText('create vms/cashier');
  await expect(command(page)).toContainText('holm rollout start --file FILE');
  await expectAccessible(page);
  await submit(page, 'Start in 1 cell');
  await expect(row(page, 'harbour')).toContainText('succeeded');
  await expect(pageHead(page)).toContainText('done');
  await expectAccessible(page);

  await goTo(page, 'Cells');
  await expect(row(page, 'harbour')).toContainText('shop: rollout 1');
  await expectAccessible(page);
  await goTo(page, 'Fleet');
  await expect(page.getByRole('navigation', { name: 'Topics' })).toContainText('1 of 1 finished');
  await expect(page.getByRole('list', { name: 'Cells and reasons' })).toContainText(/harbour.*no backup/);
  await goTo(page, 'Cells');
  await link(page, 'rollout 1').click();
  await link(page, 'Undo').click();
  await expect(page.getByRole('region', { name: 'Plan for harbour' })).toContainText('delete vms/cashier');
  await expectAccessible(page);
  await submit(page, 'Undo rollout');
  await expect(pageHead(page)).toContainText('undone');

  await goTo(page, 'VMs');
  await expect(row(page, 'till@harbour')).toContainText('harbour/n1');
  await expect(row(page, 'cashier@harbour')).toHaveCount(0);
  await link(page, 'till@harbour').click();
  await expect(pageHead(page)).toContainText('till@harbour');
  await expect(page.getByRole('region', { name: 'In the cluster' })).toContainText('harbour');
  await link(page.getByRole('navigation', { name: 'VM' }), 'Backups').click();
  await expect(page.getByText('Cell harbour makes its own backups')).toBeVisible();
});

test('a waiting machine is checked, and adopted as a cell', async ({ page, newCluster }) => {
  const top = await newCluster(1);
  const code = await top.startSpare();
  await page.goto(await top.proxy());
  await goTo(page, 'Cells');
  await link(page, 'Adopt machine').click();
  await expect(page.getByRole('list', { name: 'Spares' })).toContainText('waiting', { ignoreCase: true });
  await field(page, 'Code').fill(code);
  await field(page, 'Name').fill('harbour');
  await field(page, 'Labels').fill('region=north');
  await button(page, 'Check the machine').click();
  await expect(page.getByText('The machine becomes node-')).toBeVisible();
  await expectAccessible(page);
  await submit(page, 'Adopt');
  await expect(row(page, 'harbour')).toContainText('region=north');
});
