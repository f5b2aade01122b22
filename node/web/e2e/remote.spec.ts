import { button, command, expectAccessible, field, goTo, link, row, switchSite } from './fixtures/page';
import { expect, test } from './fixtures/test';

test('a cell is managed from the page of its top @sample', async ({ page, newCluster }) => {
  const [top, cell] = [await newCluster(1), await newCluster(1)];
  await top.close();
  await cell.sh(`holm cell join ${await top.sh('holm cell token create')} --name harbour`);
  await page.goto(await top.proxy());
  await goTo(page, 'Cells');
  await link(row(page, 'harbour'), 'harbour').click();

  const banner = page.getByRole('region', { name: 'Managed cell' });
  await expect(banner).toContainText('You are managing the cell harbour');
  await expectAccessible(page);
  await link(page, 'Create VM').click();
  await expect(command(page)).toContainText('holm --in-cell harbour vm create');
  await field(page, 'Screen, keyboard and mouse').check();
  await button(page, 'Create VM').click();
  await link(page, 'Console').click();
  await expect(page.getByText('connected', { exact: true })).toBeVisible();
  await link(page, 'Screen').click();
  await expect(page.getByRole('application')).toHaveAttribute('width', '640');
  expect(await cell.items('/v1/vms')).toHaveLength(1);
  await expect(page).toHaveURL(/\/ui\/in\/harbour\/vms\//);

  await page.reload();
  await link(banner, 'Back to the top').click();
  await expect(page.getByRole('heading', { level: 1 })).toHaveText('Fleet');
  await expect(banner).toBeHidden();

  await goTo(page, 'Backups');
  await switchSite(page, 'harbour');
  await expect(page).toHaveURL(/\/ui\/in\/harbour\/backups$/);
  await goTo(page, 'Trash');
  await switchSite(page, 'dev');
  await expect(page.getByText('This page shows only the trash of the top')).toBeVisible();

  await page.goto(new URL('/ui/in/nowhere/', page.url()).href);
  await expect(page.getByRole('alert')).toContainText('has no cell nowhere');
});

test('the form asks for the site, and a confirmation names it', async ({ page, newCluster }) => {
  const [top, cell] = [await newCluster(1), await newCluster(1)];
  await top.close();
  await cell.sh(`holm cell join ${await top.sh('holm cell token create')} --name harbour`);
  await page.goto(await top.proxy());
  await link(page, 'Create VM').click();
  const dialog = page.getByRole('dialog');
  await field(page, 'Name').fill('till');
  await button(page, 'Create VM').click();
  await expect(field(page, 'Site')).toBeFocused();

  await field(page, 'Site').selectOption({ index: 1 });
  await expect(dialog).toContainText('The VM fits on 1 of 1 node in');
  await field(page, 'Site').selectOption('harbour');
  await expect(dialog).toContainText('The VM would be sent to cell harbour');
  await button(page, 'Create VM').click();
  await link(page, 'Reboot').click();
  await expect(dialog.getByRole('heading')).toHaveText('Reboot till@harbour?');
  await expect(command(page)).toContainText('holm vm reboot till@harbour');
});

test('a cell without a quorum is recovered from the page of its top', async ({ page, newCluster }) => {
  test.setTimeout(300_000);
  const [top, cell] = [await newCluster(1), await newCluster(2)];
  await top.close();
  await cell.close();
  await cell.sh(`holm cell join ${await top.sh('holm cell token create')} --name harbour`);
  await expect(() => top.sh('holm cell node list harbour')).toPass();
  await cell.kill('n2');
  await page.goto(await top.proxy());
  await goTo(page, 'Cells');
  await expect(row(page, 'harbour')).toContainText('no quorum', { timeout: 90_000 });
  await link(page, 'Machines and repairs').click();
  await expectAccessible(page);
  await button(page, 'Repair n1').click();
  await button(page, 'Show the cost').click();
  const dialog = page.getByRole('dialog');
  await expect(dialog).toContainText('no acknowledged change is lost');
  await field(page, 'n2 is switched off, and stays off').check({ timeout: 60_000 });
  await expect(command(page)).toContainText('holm cell node recover harbour n1 --confirm-node-off n2');
  // The top first listens for the other machine.
  await expect(async () => {
    await button(page, 'Recover from quorum loss').click();
    await expect(dialog).toContainText('Done.', { timeout: 20_000 });
  }).toPass();
  await top.sh('holm --in-cell harbour node remove n2 --confirm-node-off');
});

test('the top lists the hosts of its cells, and refuses to update one that has not opted in', async ({
  page,
  newCluster,
}) => {
  const [top, cell] = [await newCluster(1), await newCluster(1)];
  await cell.sh(`holm cell join ${await top.sh('holm cell token create')} --name harbour`);
  await expect(() => top.sh('holm node updates | grep harbour/n1')).toPass();
  await page.goto(top.url('cells/updates'));
  await expect(row(page, 'harbour/n1')).toContainText('unknown');
  await expectAccessible(page);
  await link(page, 'Plan updates').click();
  await field(page, 'Restart the VMs that cannot migrate').check();
  await expect(command(page)).toContainText('holm rollout plan --update --allow-restart');
  await button(page, 'Show plan').click();
  await expect(page.getByRole('dialog')).toContainText('does not allow updates');
  await expect(button(page, 'Start in 1 cell')).toBeDisabled();
});
