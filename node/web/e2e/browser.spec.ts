import type { Page, Request } from '@playwright/test';
import {
  button,
  chooseAction,
  command,
  expectAccessible,
  expectLoaded,
  field,
  goTo,
  link,
  notices,
  row,
  setHidden,
  submit,
} from './fixtures/page';
import { expect, test } from './fixtures/test';

function isStream(request: Request): boolean {
  return request.url().includes('/v1/events?follow=true');
}

/** Returns the set of the page's open event streams, which stays current. */
function openStreams(page: Page): Set<Request> {
  const open = new Set<Request>();
  page.on('request', (request) => isStream(request) && open.add(request));
  page.on('requestfailed', (request) => open.delete(request));
  page.on('requestfinished', (request) => open.delete(request));
  return open;
}

test('the first view needs less than 150 KiB and no inline script @sample', async ({ page, cluster }) => {
  await cluster.createVms(
    { name: 'till', count: 5, vcpus: 2, memory_mib: 2048, disk_gib: 20 },
    { name: 'database', vcpus: 8, memory_mib: 16_384, disk_gib: 200 },
    { name: 'cameras', vcpus: 4, memory_mib: 8192, disk_gib: 300 },
    { name: 'staging', disk_gib: 20, off: true },
    { name: 'proxy', count: 2, disk_gib: 10, availability: 'failover', disk_loss: 'recreate' },
  );
  const response = await page.goto(cluster.url());
  expect(response?.headers()['content-security-policy']).toContain("script-src 'self';");
  await expect(page.getByRole('region', { name: 'Health' })).toContainText('3 of 3 voters respond');
  await expectLoaded(page);
  const transfers = await page.evaluate(async () => {
    await document.fonts.ready;
    const entries = ['navigation', 'resource'].flatMap((type) => performance.getEntriesByType(type));
    return (entries as PerformanceResourceTiming[]).map(({ name, transferSize }) => ({ name, transferSize }));
  });
  // A slow machine repeats requests for data while the test waits.
  const firstOfEach = new Map(transfers.toReversed().map(({ name, transferSize }) => [name, transferSize]));
  const kib = [...firstOfEach.values()].reduce((a, b) => a + b) / 1024;
  console.log(`The first view transferred ${kib.toFixed(1)} KiB.`);
  expect(kib).toBeGreaterThan(50);
  expect(kib).toBeLessThan(150);
  expect(
    [...firstOfEach.keys()].filter((name) =>
      /terminal|viewer|plot|sha512|create-panel|(?<!vms|overview)-page/.test(name),
    ),
  ).toEqual([]);
});

test('the overview does not wait for its findings, and keeps them current', async ({ page, cluster }) => {
  let release = (): void => {};
  const released = new Promise<void>((resolve) => {
    release = resolve;
  });
  await page.route('**/v1/check', (route) => released.then(() => route.continue()));
  await page.goto(cluster.url());
  await expect(page.getByRole('region', { name: 'Nodes' })).toContainText('n3');
  release();
  const health = page.getByRole('region', { name: 'Health' });
  await expect(health).toContainText('3 of 3 voters respond');
  await cluster.api('PATCH', '/v1/nodes/n2', { enabled: false });
  await expect(health).toContainText('n2 is cordoned');
  await link(health, 'nodes').click();
  await expect(page.getByRole('heading', { level: 1 })).toHaveText('Nodes');
});

test('ten visible tabs share one stream and all stay live', async ({ context, cluster }) => {
  const tabs: Page[] = [];
  const streams: Set<Request>[] = [];
  for (let index = 0; index < 10; index += 1) {
    const tab = await context.newPage();
    tabs.push(tab);
    streams.push(openStreams(tab));
    await tab.goto(cluster.url('vms'));
    await expect(tab.getByText('No VMs yet')).toBeVisible();
  }
  await expect.poll(() => streams.flatMap((open) => [...open]).length).toBe(1);
  await cluster.createVms({ name: 'web' });
  for (const tab of tabs) await expect(row(tab, 'web')).toContainText('active');
});

test('a hidden tab closes its stream, and catches up later', async ({ page, cluster }) => {
  const streams = openStreams(page);
  await page.goto(cluster.url('vms'));
  await expect(page.getByText('No VMs yet')).toBeVisible();
  await expect.poll(() => streams.size).toBe(1);
  await setHidden(page, true);
  await expect.poll(() => streams.size).toBe(0);
  await cluster.createVms({ name: 'web' });
  await expect(row(page, 'web')).toHaveCount(0);
  await setHidden(page, false);
  await expect(row(page, 'web')).toContainText('active');
});

test('both themes are accessible, and the choice is kept', async ({ page, cluster }) => {
  await cluster.createVms({ name: 'web', tags: ['shop'], description: 'The shop' }, { name: 'huge', vcpus: 64 });
  await page.goto(cluster.url());
  await expectAccessible(page);
  await button(page, 'Switch to the dark theme').click();
  await page.reload();
  await expect(page.locator('body')).toHaveCSS('background-color', 'rgb(11, 16, 18)');
  await expectAccessible(page);
  await goTo(page, 'Cells');
  await expect(page.getByText('No cells')).toBeVisible();
  await expectAccessible(page);
  await goTo(page, 'VMs');
  await page.getByLabel('Select web').check();
  await expectAccessible(page);
  await link(page, 'huge').click();
  await expect(page.getByText('No node can run this VM at present')).toBeVisible();
  await expectAccessible(page);
});

test('pages fit on a phone', async ({ page, cluster }) => {
  await cluster.createVms({ name: `a-${'very-'.repeat(10)}long-name` });
  await page.setViewportSize({ width: 360, height: 740 });
  await page.goto(cluster.url('what-if?lose=n1&drain=n2'));
  const overflow = (): Promise<number> => page.evaluate(() => document.documentElement.scrollWidth - innerWidth);
  await expectLoaded(page);
  expect(await overflow()).toBe(0);
  for (const section of [
    'Overview',
    'Images',
    'Backups',
    'Trash',
    'Nodes',
    'Alerts',
    'Cells',
    'Projects',
    'People',
    'Sign-on',
    'Access',
    'Audit log',
    'VMs',
  ]) {
    await button(page, 'Menu').click();
    await goTo(page, section);
    await expect(page.getByRole('heading', { level: 1 })).toHaveText(section);
    await expectLoaded(page);
    expect(await overflow(), section).toBe(0);
  }
  await page.getByRole('link', { name: /^a-very/ }).click();
  await expect(page.getByRole('region', { name: 'Machine' })).toBeVisible();
  expect(await overflow()).toBe(0);
  await expectAccessible(page);
});

test('on a phone, the console stays readable and commands break between words', async ({ page, cluster }) => {
  await cluster.createVms({ name: 'web' });
  await page.setViewportSize({ width: 390, height: 740 });
  await page.goto(cluster.url('vms/web/console?do=resize'));
  await field(page, 'Memory').fill('2048');
  await field(page, 'vCPUs').fill('2');
  await field(page, 'Reboot if necessary').check();
  await expect(command(page)).toHaveText('holm vm resize web --vcpus 2 --memory 2G --restart');
  const heights = await command(page)
    .locator('.word')
    .evaluateAll((words) => words.map((word) => word.getBoundingClientRect().height));
  expect(new Set(heights).size).toBe(1);
  await button(page, 'Cancel').click();

  expect((await page.getByText('its console only echoes').boundingBox())?.width).toBeGreaterThan(250);
  await chooseAction(page, 'Clone');
  await field(page, 'Leave the clone off').check();
  await submit(page, 'Clone');
  // This notice has warnings, so it stays.
  await expect(notices(page)).toContainText('does not get the address');
  const [notice, terminal] = [await notices(page).boundingBox(), await page.locator('.terminal-frame').boundingBox()];
  expect((notice?.y ?? 0) + (notice?.height ?? 0)).toBeLessThanOrEqual(terminal?.y ?? 0);
});
