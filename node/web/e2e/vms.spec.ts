import {
  button,
  chooseAction,
  command,
  expectAccessible,
  field,
  goTo,
  link,
  MARKUP,
  notices,
  pageHead,
  recordNotices,
  row,
  submit,
} from './fixtures/page';
import { expect, test } from './fixtures/test';

test('three clicks create a VM and open its console @sample', async ({ page, cluster }) => {
  await page.goto(cluster.url());
  await link(page, 'Create VM').click();
  await button(page, 'Create VM').click();
  await link(page, 'Console').click();

  await expect(page.getByText('connected', { exact: true })).toBeVisible();
  await expect(pageHead(page)).toContainText('simulated');
  await expect(page.locator('.xterm-rows')).toContainText('Holm simulated guest vm-1');
  await page.keyboard.type('typed in the page');
  await expect(page.locator('.xterm-rows')).toContainText('typed in the page');
  await expect.poll(() => cluster.sh('holm vm log vm-1')).toContain('typed in the page');
  await page.keyboard.press('Control+]');
  await expect(page.getByRole('textbox', { name: 'Terminal input' })).not.toBeFocused();
  await expectAccessible(page);
});

test('the form and its command create the same VM, and markup stays text', async ({ page, cluster }) => {
  await page.goto(cluster.url('vms?do=create'));
  await field(page, 'Memory').fill('1.5 GiB');
  await field(page, 'vCPUs').fill('2');
  await field(page, 'If its node fails').selectOption('stateless');
  await page.getByText('More settings').click();
  await field(page, 'Description').fill(MARKUP);
  await field(page, 'Name').fill('from-command');
  await expect(command(page)).toContainText('from-command');
  await cluster.sh(await command(page).innerText());

  await button(page, 'Create VM').click();
  await expect(page.getByRole('alert')).toContainText('from-command');
  await expectAccessible(page);
  await field(page, 'Name').fill('from-form');
  await submit(page, 'Create VM');

  for (const name of ['from-command', 'from-form']) {
    const flavor = { vcpus: 2, memory_mib: 1536 };
    expect(await cluster.vm(name)).toMatchObject({
      flavor,
      description: MARKUP,
      availability: 'failover',
      disk_loss: 'recreate',
    });
  }
  await expect(pageHead(page)).toContainText(MARKUP);
  await link(page.getByRole('main'), 'VMs').click();
  await expect(row(page, 'from-form')).toContainText(MARKUP);
  await expect(page.getByRole('main').locator('img')).toHaveCount(0);
});

test('a VM is stopped, resized, started, edited and deleted', async ({ page, cluster }) => {
  await cluster.createVms({ name: 'web', disk_gib: 2 });
  await page.goto(cluster.url('vms/web'));

  await link(page, 'Stop').click();
  await expect(command(page)).toHaveText('holm vm stop web');
  await submit(page, 'Stop web');
  await expect(pageHead(page)).toContainText('shut off');

  await chooseAction(page, 'Resize');
  await field(page, 'Memory').fill('2G');
  await expect(command(page)).toHaveText('holm vm resize web --memory 2G');
  await submit(page, 'Resize');
  await expect.poll(async () => (await cluster.vm('web')).flavor.memory_mib).toBe(2048);

  await button(page, 'Start').click();
  await expect(pageHead(page)).toContainText('active');

  const { run } = await cluster.vm('web');
  await link(page, 'Reboot').click();
  await field(page, 'Power off immediately').check();
  await expect(command(page)).toHaveText('holm vm reboot web --hard');
  await submit(page, 'Reboot web');
  await expect.poll(() => cluster.vm('web')).toMatchObject({ run: run + 1, task_state: null });

  await chooseAction(page, 'Edit details');
  await field(page, 'Tags').fill('site=berlin');
  await expect(command(page)).toHaveText('holm vm set web --tag site=berlin');
  await submit(page, 'Save');
  await expect(page.getByRole('region', { name: 'Machine' })).toContainText('site=berlin');

  await link(page, 'History').click();
  await expect(row(page, 'VM web was created')).toContainText('admin');

  await chooseAction(page, 'Delete');
  await expect(page.getByRole('dialog')).toContainText('This deletes 1 VM and 1 root disk (2 GiB).');
  await expectAccessible(page);
  await submit(page, 'Delete web');
  await expect(page.getByText('No VMs yet')).toBeVisible();
  expect(await cluster.items('/v1/vms')).toEqual([]);
});

test('a snapshot is taken, restored and deleted', async ({ page, cluster }) => {
  await cluster.createVms({ name: 'db' });
  await page.goto(cluster.url('vms/db/snapshots'));
  await link(page.getByRole('region', { name: 'Snapshots' }), 'Take snapshot').click();
  await field(page, 'Name').fill('before-upgrade');
  await expect(command(page)).toHaveText('holm snapshot create db before-upgrade');
  await submit(page, 'Take snapshot');
  await expect(row(page, 'before-upgrade')).toContainText('ready');

  await link(page, 'Restore before-upgrade').click();
  await expect(page.getByRole('dialog')).toContainText('is removed from: the root disk');
  await submit(page, 'Restore snapshot');
  await goTo(page, 'Operations');
  await expect(page.getByRole('row', { name: /Restore.*before-upgrade/ })).toContainText('succeeded');
  await expectAccessible(page);

  await page.goBack();
  await link(page, 'Delete before-upgrade').click();
  await submit(page, 'Delete snapshot');
  await expect(page.getByText('No snapshots')).toBeVisible();
});

test('a migration shows its plan and moves the VM', async ({ page, cluster }) => {
  await cluster.createVms({ name: 'web', node: 'n1' });
  await cluster.api('PATCH', '/v1/vms/web', { any_node: true });
  await page.goto(cluster.url('vms/web'));
  const shownNotices = await recordNotices(page);
  await chooseAction(page, 'Migrate');
  await field(page, 'Destination').selectOption('n3');
  await expect(page.getByRole('dialog')).toContainText('n1 to n3');
  await expect(command(page)).toHaveText('holm vm migrate web --node n3');
  await submit(page, 'Migrate');
  await expect.poll(shownNotices).toContain('has migrated to node n3');
  await expect(link(page.getByRole('region', { name: 'In the cluster' }), 'n3')).toBeVisible();
});

test('filters are in the URL, and the list follows changes', async ({ page, cluster }) => {
  await cluster.createVms(
    { name: 'till-1', tags: ['shop'] },
    { name: 'till-2', tags: ['shop'], off: true },
    { name: 'db' },
  );
  await page.goto(cluster.url('vms'));
  const names = page.getByRole('table').getByRole('link');
  await expect(names).toHaveText(['db', 'till-1', 'till-2']);
  await page.getByLabel('Search VMs').fill('shop');
  await expect(names).toHaveText(['till-1', 'till-2']);
  await page.getByLabel('Filter by status').selectOption('shut off');
  await expect(page).toHaveURL(cluster.url('vms?q=shop&status=shut+off'));
  await page.reload();
  await expect(names).toHaveText(['till-2']);

  await cluster.api('POST', '/v1/vms/till-1/stop', { force: true });
  await expect(names).toHaveText(['till-1', 'till-2']);
  await cluster.api('DELETE', '/v1/vms/till-2');
  await expect(names).toHaveText(['till-1']);
});

test('a bulk action names every VM that it skips or fails on', async ({ page, cluster }) => {
  await cluster.createVms({ name: 'app-1' }, { name: 'app-2' }, { name: 'app-3', protected: true }, { name: 'hidden' });
  await page.goto(cluster.url('vms'));
  await page.getByLabel('Select all matching VMs').check();
  await page.getByLabel('Search VMs').fill('app-');
  await link(page, 'Delete').click();
  await expect(page.getByRole('dialog')).toContainText('app-3: it is protected.');
  await expect(command(page)).toHaveText('holm vm delete app-1 app-2');

  await cluster.api('PATCH', '/v1/vms/app-2', { protected: true });
  await submit(page, 'Delete 2 VMs');
  await expect(notices(page)).toContainText('Deleting only 1 of 3 selected VMs.');
  await expect(notices(page)).toContainText('Skipped app-3: it is protected.');
  await expect(notices(page)).toContainText(/app-2: .*protected/);
  await expect.poll(() => cluster.sh('holm vm list -o name')).toBe('app-2\napp-3\nhidden');
});

test('a long list renders only the rows near the viewport', async ({ page, cluster }) => {
  await cluster.createVms({ name: 'huge', count: 60, vcpus: 64 });
  await page.goto(cluster.url('vms'));
  await expect(page.getByText('60 VMs', { exact: true })).toBeVisible();
  expect(await page.getByRole('row').count()).toBeLessThan(35);
  await page.evaluate(() => scrollTo(0, document.body.scrollHeight));
  await expect(link(page, 'huge-60')).toBeInViewport();
  await expect(link(page, 'huge-1')).toHaveCount(0);
});
