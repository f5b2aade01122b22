import type { Page } from '@playwright/test';
import type { Cluster } from './fixtures/cluster';
import {
  button,
  expectAccessible,
  expectLoaded,
  field,
  goTo,
  link,
  pageHead,
  row,
  signIn,
  submit,
} from './fixtures/page';
import { expect, test } from './fixtures/test';

// The nodes' certificates come from the cluster's own authority.
test.use({ ignoreHTTPSErrors: true });

const SMALL = '--image debian --memory 1G --disk 1G';

/** Closes the top, and gives it and each shop a VM. Each shop has the label `shop=NAME`. */
async function openShops(top: Cluster, shops: Record<string, Cluster>): Promise<void> {
  await top.createVms({ name: 'payroll' });
  await top.close();
  const openings = Object.entries(shops).map(async ([name, shop]) => {
    await shop.sh(`holm cell join ${await top.sh('holm cell token create')} --name ${name}`);
    await top.sh(`holm cell label ${name} shop=${name} && holm vm create till@${name} ${SMALL}`);
  });
  await Promise.all(openings);
}

/** Signs in with a token for Berlin. The returned list collects the requests that are refused. */
async function signInForBerlin(page: Page, top: Cluster, token: string): Promise<string[]> {
  const refused: string[] = [];
  page.on('response', (response) => {
    if (response.status() === 403) refused.push(`${response.request().method()} ${response.url()}`);
  });
  await page.goto(top.url());
  await signIn(page, await top.sh(`holm access token create ${token} --cells shop=berlin`));
  return refused;
}

async function visitAll(page: Page, navigation: string): Promise<void> {
  const links = page.getByRole('navigation', { name: navigation, exact: true }).getByRole('link');
  await expect(links.first()).toBeVisible();
  for (const one of await links.all()) {
    await one.click();
    await expect(one).toHaveAttribute('aria-current', 'page');
    await expectLoaded(page);
  }
}

test('the help desk reboots and restores a VM in its one shop @sample', async ({ page, newCluster }) => {
  const [top, berlin, munich] = await Promise.all([newCluster(1), newCluster(1), newCluster(1)]);
  await openShops(top, { berlin, munich });
  const [before, other] = [await berlin.vm('till'), await munich.vm('till')];
  const refused = await signInForBerlin(page, top, 'desk --role support --project default');
  await expect(page.getByText('support of default')).toBeVisible();

  await goTo(page, 'VMs');
  await expect(page.getByRole('table').getByRole('link')).toHaveText(['till@berlin']);
  await expect(link(page, 'Create VM')).toHaveCount(0);
  await page.getByLabel('Select all matching VMs').check();
  await expect(page.getByRole('region', { name: 'Selected VMs' }).getByRole('link')).toHaveText([
    'Start',
    'Stop',
    'Reboot',
  ]);
  await link(page, 'till@berlin').click();
  await pageHead(page).getByText('More', { exact: true }).click();
  await expect(pageHead(page).getByRole('group').getByRole('link')).toHaveText(['Pause', 'Take snapshot']);
  await link(page, 'Console').click();
  await expect(page.getByText('connected', { exact: true })).toBeVisible();
  await link(page, 'Reboot').click();
  await submit(page, 'Reboot till@berlin');
  await expect.poll(() => berlin.vm('till')).toMatchObject({ run: before.run + 1, status: 'ACTIVE' });

  await goTo(page, 'Trash');
  await top.sh('holm vm delete till@berlin');
  await button(page, 'Choose a site').click();
  const sites = page.getByRole('navigation', { name: 'Sites' }).getByRole('link');
  await expect(sites).toHaveText([/top/, /berlin/]);
  await expectAccessible(page);
  await sites.last().click();
  await expect(row(page, 'till').getByRole('link')).toHaveText(['Restore']);
  await expect(link(page, 'Empty trash')).toHaveCount(0);
  await link(page, 'Restore till').click();
  await expect(page.getByRole('dialog').getByRole('heading')).toHaveText('Restore till@berlin');
  await submit(page, 'Restore');
  await expect(page.getByText('The trash is empty')).toBeVisible();
  await link(page, 'Back to the top').click();
  await expect(row(page, 'till@berlin')).toContainText('active');
  expect((await berlin.vm('till')).id).toBe(before.id);
  expect((await munich.vm('till')).run).toBe(other.run);
  expect(refused).toEqual([]);

  await page.goto(top.url('in/munich/trash'));
  await expect(page.getByRole('alert')).toContainText('has no access to a cell named munich');
});

for (const rights of ['support', 'support --project default', 'operator --project default', 'administrator']) {
  test(`no page sends a refused request for a shop's ${rights}`, async ({ page, newCluster }) => {
    const top = await newCluster(1);
    await openShops(top, { berlin: await newCluster(1) });
    const refused = await signInForBerlin(page, top, `nora --role ${rights}`);
    await visitAll(page, 'Main');
    await goTo(page, 'VMs');
    await link(page, 'till@berlin').click();
    await visitAll(page, 'VM');
    await link(page, 'Summary').click();
    await link(page, 'berlin').click();
    await expect(page.getByRole('region', { name: 'Managed cell' })).toBeVisible();
    await visitAll(page, 'Main');
    expect(refused).toEqual([]);
  });
}

test("a shop's administrator creates VMs and tokens only for that shop", async ({ page, newCluster }) => {
  const top = await newCluster(1);
  await openShops(top, { berlin: await newCluster(1) });
  const refused = await signInForBerlin(page, top, 'nora --role administrator');
  await link(page, 'Create VM').click();
  await expect(field(page, 'Site').locator('option')).toHaveText(['Choose a site', 'berlin']);
  await expect(field(page, 'Image').locator('option')).toHaveText(['debian']);
  await field(page, 'Site').selectOption('berlin');
  await submit(page, 'Create VM');
  await expect(pageHead(page)).toContainText('vm-1@berlin');

  await goTo(page, 'People');
  await link(page, 'Create token').click();
  await field(page, 'Name').fill('desk');
  await button(page, 'Create token').click();
  await submit(page, 'Done');
  await expect(page.getByRole('row').filter({ has: link(page, 'Delete desk') })).toContainText('shop=berlin');
  await link(page, 'Delete desk').click();
  await submit(page, 'Delete token');
  await expect(page.getByRole('table', { name: 'Access tokens' }).getByRole('link')).toHaveCount(1);
  expect(refused).toEqual([]);
});
