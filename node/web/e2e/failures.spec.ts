import { button, expectAccessible, field, goTo, link, pageHead, row } from './fixtures/page';
import { expect, test } from './fixtures/test';

test('a VM is created once although the leader dies during the request @sample', async ({ page, cluster }) => {
  await page.goto(await cluster.proxy());
  await link(page, 'Create VM').click();
  await field(page, 'Name').fill('survivor');
  const leader = await cluster.leader();
  await page.getByText('More settings').click();
  await field(page, 'Node').selectOption(leader === 'n2' ? 'n3' : 'n2');

  // The worst case: the cluster has the VM, and the response is lost together with the leader.
  let requests = 0;
  await page.route('**/v1/vms', async (route) => {
    requests += 1;
    if (requests > 1) return route.continue();
    await route.fetch();
    await cluster.kill(leader);
    return route.abort();
  });
  await button(page, 'Create VM').click();

  await expect(pageHead(page)).toContainText(/survivor.*active/);
  expect(requests).toBeGreaterThan(1);
  expect(await cluster.items('/v1/vms')).toHaveLength(1);
  await goTo(page, 'Overview');
  await expect(page.getByRole('region', { name: 'Health' })).toContainText(
    new RegExp(`${leader} (is down: it )?does not respond at`),
  );
  await expect(page.getByText('Live', { exact: true })).toBeVisible();
});

test('data is marked as stale without a quorum, and recovers', async ({ page, cluster }) => {
  await cluster.createVms({ name: 'web', node: 'n1' });
  await page.goto(cluster.url('vms'));
  await expect(row(page, 'web')).toContainText('active');
  await cluster.kill('n2');
  await cluster.kill('n3');
  const banner = page.getByRole('alert').filter({ hasText: 'This data may be out of date' });
  await expect(banner).toContainText('The cluster has no leader');

  await page.reload();
  await expect(banner).toBeVisible();
  await goTo(page, 'Overview');
  await expect(page.getByRole('region', { name: 'Health' })).toContainText(
    '1 of 3 voters respond, but a quorum needs 2',
  );
  await goTo(page, 'VMs');
  await link(page, 'web').click();
  await link(page, 'Console').click();
  await expect(page.locator('.xterm-rows')).toContainText('Holm simulated guest web');
  await link(page.getByRole('main'), 'VMs').click();
  await expectAccessible(page);

  await cluster.kill('n1');
  await expect(banner).toContainText('There is no response from');
  await expect(row(page, 'web')).toBeVisible();

  await cluster.up();
  await cluster.createVms({ name: 'later' });
  await expect(row(page, 'later')).toContainText('active');
  await expect(banner).toBeHidden();
});

test('the page follows events after the revision has gone back', async ({ page, cluster }) => {
  // The page begins with a revision that the cluster does not have, as it does after the restore of a backup.
  await page.route('**/v1/cluster?consistency=stale', async (route) => {
    const record = await (await route.fetch()).json();
    await route.fulfill({ json: { ...record, revision: record.revision + 1_000_000 } });
  });
  // Without events, the page would still read the list again after some time.
  await page.addInitScript(() => {
    performance.now = () => 0;
  });
  await page.goto(cluster.url('vms'));
  await expect(page.getByText('No VMs yet')).toBeVisible();
  await cluster.createVms({ name: 'web' });
  await expect(row(page, 'web')).toContainText('active');
  await cluster.api('POST', '/v1/vms/web/stop', { force: true });
  await expect(row(page, 'web')).toContainText('shut off');
});
