import { shops } from './fixtures/fleet';
import {
  button,
  expectAccessible,
  expectLoaded,
  goTo,
  link,
  MARKUP,
  notices,
  pageHead,
  row,
  screenshot,
} from './fixtures/page';
import { expect, test } from './fixtures/test';

test('a top begins with the cells that need attention @sample', async ({ page, newCluster, simulatedCells }) => {
  const top = await newCluster(1);
  await page.goto(top.url());
  await expect(page.getByRole('heading', { level: 1 })).toHaveText('Overview');
  await expect(page.getByRole('button', { name: /^Switch site/ })).toHaveCount(0);

  await simulatedCells.join(top, {
    berlin: {},
    bremen: { securityUpdates: 2 },
    cork: { securityUpdates: 5 },
    graz: { isOld: true },
    kiel: { failing: [MARKUP] },
    riga: { isBehind: true },
  });
  const rows = page.getByRole('list', { name: 'Cells and reasons' }).getByRole('listitem');
  await expect(rows).toContainText(['kiel', 'graz', 'bremen, cork']);
  await expect(rows).toContainText([MARKUP, 'no longer tested', '1 host needs security updates']);
  const topics = page.getByRole('navigation', { name: 'Topics' }).getByRole('link');
  await expect(topics.first()).toHaveText('Health 4 of 6 healthy 1 with problems 1 unknown');
  await expect(topics.last()).toHaveText('Rollouts No rollouts');
  await expectAccessible(page);
  await topics.filter({ hasText: 'Releases' }).click();
  await expect(rows.last()).toContainText(/riga.*Runs \S+-rc1 instead of/);

  await link(page, 'The top itself').click();
  await expect(page.getByRole('region', { name: 'Nodes' })).toContainText('n1');

  await top.sh('holm cell label berlin region=east && holm cell label kiel region=north');
  await goTo(page, 'Audit log');
  await expect(row(page, 'berlin').first()).toBeVisible();
  await page.getByLabel('Cell', { exact: true }).fill('kiel');
  await expect(row(page, 'kiel').first()).toBeVisible();
  await expect(row(page, 'berlin')).toHaveCount(0);
  // Simulated cells send no audit records.
  await button(page, 'Export as CSV').click();
  await expect(notices(page)).toContainText('The export is incomplete');
});

test('a large fleet is searched, and fits on a phone', async ({ page, newCluster, simulatedCells }) => {
  const top = await newCluster(1);
  await simulatedCells.join(top, shops(40));
  await top.startSpare();
  await page.goto(top.url());
  await expect(page.getByText('1 waiting for adoption')).toBeVisible();
  await expect(pageHead(page)).toContainText(/\d+ cells need attention/);
  await expect(page.getByRole('navigation', { name: 'Topics' })).toContainText(/Backups.*\d unknown/);
  await page.setViewportSize({ width: 1280, height: 900 });
  await screenshot(page, 'fleet', 'simulated cells and faults');

  await page.setViewportSize({ width: 360, height: 740 });
  expect(await page.evaluate(() => document.documentElement.scrollWidth - innerWidth)).toBe(0);
  await page.getByLabel('Search: Fleet').fill('unreachable');
  const rows = page.getByRole('list', { name: 'Cells and reasons' }).getByRole('listitem');
  await expect(rows).toHaveCount(1);
  await link(rows, 'aarhus-1').click();
  await expect(page.getByRole('dialog')).toContainText('Machines of aarhus-1');
  await button(page, 'Done').click();

  const switcher = page.getByRole('button', { name: /^Switch site/ });
  await switcher.click();
  await expectLoaded(page);
  await page.keyboard.type('Berl');
  const sites = page.getByRole('navigation', { name: 'Sites' }).getByRole('link');
  await expect(sites).toContainText(['berlin-1', 'berlin-2']);
  await page.keyboard.press('ArrowDown');
  await expect(sites.first()).toBeFocused();
  await page.keyboard.press('Escape');
  await expect(switcher).toBeFocused();
});
