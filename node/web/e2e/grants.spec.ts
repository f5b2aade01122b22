import type { Page } from '@playwright/test';
import { button, expectAccessible, expectLoaded, goTo, link, pageHead, row, submit, switchSite } from './fixtures/page';
import { type Company, test } from './fixtures/sso';
import { expect } from './fixtures/test';

// The browser does not have the company's authority.
test.use({ ignoreHTTPSErrors: true });

const SMALL = '--image debian --memory 1G --disk 1G';

/** Ben is in the groups `staff` and `help-desk`. The returned list collects the requests that are refused. */
async function signInAsBen(page: Page, company: Company): Promise<string[]> {
  const refused: string[] = [];
  page.on('response', (response) => {
    if (response.status() === 403) refused.push(`${response.request().method()} ${response.url()}`);
  });
  await page.goto(`${company.origin}/ui/`);
  await button(page, 'Sign in with single sign-on').click();
  await page.getByLabel('Account').fill('ben');
  await button(page, 'Continue').click();
  await expect(button(page, 'Sign out')).toBeVisible();
  return refused;
}

async function visitAll(page: Page): Promise<void> {
  for (const one of await page.getByRole('navigation', { name: 'Main' }).getByRole('link').all()) {
    await one.click();
    await expect(one).toHaveAttribute('aria-current', 'page');
    await expectLoaded(page);
  }
}

test('a reader of everything changes only VMs in the north @sample', async ({ page, company, newCluster }) => {
  const top = company.cluster;
  const [kiel, ulm] = await Promise.all([newCluster(1), newCluster(1)]);
  for (const [name, region, cell] of [
    ['kiel', 'north', kiel],
    ['ulm', 'south', ulm],
  ] as const) {
    await cell.sh(`holm cell join ${await top.sh('holm cell token create')} --name ${name}`);
    await top.sh(`holm cell label ${name} region=${region} && holm vm create till@${name} ${SMALL}`);
  }
  await top.sh(`holm access group set staff --role reader
    holm access group set help-desk --role operator --cells region=north
    holm access person set ben@example.com --display-name 'Ben 陈'`);
  const refused = await signInAsBen(page, company);
  await expect(page.getByRole('heading', { level: 1 })).toHaveText('Fleet');
  await expect(page.getByRole('banner')).toContainText('Ben 陈');
  await expect(page.getByRole('list', { name: 'Your grants' }).getByRole('listitem')).toHaveCount(2);
  await expectAccessible(page);
  await visitAll(page);

  await goTo(page, 'VMs');
  await page.getByLabel('Select all matching VMs').check();
  await link(page, 'Reboot').click();
  await expect(page.getByRole('dialog')).toContainText('till@ulm: your rights');
  await submit(page, 'Reboot 1 VM');
  await link(page, 'till@kiel').click();
  await expect(link(pageHead(page), 'Stop')).toBeVisible();
  await link(page, 'History').click();
  await expect(page.getByRole('row', { name: /reboot/i }).last()).toContainText('ben@example.com');

  await goTo(page, 'VMs');
  await link(page, 'till@ulm').click();
  await link(page, 'History').click();
  await expect(row(page, 'VM till was created')).toBeVisible();
  await expect(link(pageHead(page), 'Stop')).toHaveCount(0);

  await switchSite(page, 'ulm');
  await expect(link(page, 'till@ulm')).toBeVisible();
  await expect(link(page, 'Create VM')).toHaveCount(0);
  await switchSite(page, 'kiel');
  await expect(link(page, 'Create VM')).toBeVisible();
  expect(refused).toEqual([]);
});

test('a person reaches both of their projects, each with its role', async ({ page, company }) => {
  await company.cluster.sh(`
    for name in shop depot; do holm project create $name && holm vm create in-$name --project $name ${SMALL}; done
    holm access group set staff --role reader --project depot
    holm access group set help-desk --role operator --project shop`);
  const refused = await signInAsBen(page, company);
  for (const [project, buttons] of [
    ['shop', 1],
    ['depot', 0],
  ] as const) {
    if (project === 'depot')
      await Promise.all([page.waitForEvent('load'), page.getByLabel('Shown project').selectOption(project)]);
    await goTo(page, 'VMs');
    await expect(page.getByRole('table').getByRole('link')).toHaveText([`${project}/in-${project}`]);
    await expect(link(page, 'Create VM')).toHaveCount(buttons);
    await visitAll(page);
    await goTo(page, 'VMs');
  }
  expect(refused).toEqual([]);
});
