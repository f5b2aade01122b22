import {
  button,
  chooseFromMenu,
  command,
  expectAccessible,
  field,
  goTo,
  link,
  MARKUP,
  pageHead,
  row,
  submit,
} from './fixtures/page';
import { expect, test } from './fixtures/test';

test('a node is emptied for maintenance, and returns @sample', async ({ page, cluster }) => {
  await cluster.createVms({ name: 'web', node: 'n2' });
  await cluster.api('PATCH', '/v1/vms/web', { any_node: true });
  await page.goto(cluster.url('nodes/n2'));
  const vms = page.getByRole('region', { name: 'VMs on this node' });
  await expect(link(vms, 'web')).toBeVisible();
  await link(page, 'Start maintenance').click();
  await field(page, 'Reason').fill(MARKUP);
  await expect(page.getByRole('dialog')).toContainText('Migrates with its disks');
  await expectAccessible(page);
  await submit(page, 'Start maintenance');
  await expect(page.getByText('You can switch node n2 off')).toBeVisible();
  await expect(vms).toContainText('No VM is on this node.');
  await expect(page.getByRole('region', { name: 'Details' })).toContainText(MARKUP);
  await link(page, 'End maintenance').click();
  await submit(page, 'End maintenance');
  await link(page, 'Return VMs').click();
  await submit(page, 'Return VMs');
  await expect(link(vms, 'web')).toBeVisible();
  await expect(link(page, 'Start maintenance')).toBeVisible();
});

test('a dead node is reported, evacuated and removed from another node', async ({ page, newCluster }) => {
  const cluster = await newCluster(3);
  await cluster.createVms({ name: 'web', node: 'n3' });
  await cluster.api('PATCH', '/v1/vms/web', { any_node: true });
  await page.goto(cluster.url('', 'n3'));
  await expect(page.getByRole('region', { name: 'Health' })).toContainText('3 of 3 voters respond');
  await cluster.kill('n3');
  await link(page.locator('.stale-banner'), 'n1').click();
  await expect(page).toHaveURL(cluster.url());
  const findings = page.getByRole('region', { name: 'Health' }).getByRole('listitem');
  await expect(findings.nth(1)).toContainText('UNREACHABLE');
  await expect(findings.first()).toContainText(/n3 (is down: it )?does not respond/);

  await goTo(page, 'What if');
  await expect(page.getByRole('radiogroup', { name: 'n3' }).getByLabel('Is down')).toBeChecked();
  await expectAccessible(page);

  await page.goto(cluster.url('nodes/n3'));
  await expect(link(page, 'n3 › Replace')).toBeVisible();
  await chooseFromMenu(pageHead(page), 'Evacuate its VMs');
  await expect(page.getByRole('dialog')).toContainText('lose their root disks: web');
  await expect(button(page, 'Evacuate web')).toBeDisabled();
  await field(page, 'I have checked that n3 is powered off').check();
  await expectAccessible(page);
  await submit(page, 'Evacuate web');
  await expect.poll(() => cluster.vm('web')).toMatchObject({ status: 'SHUTOFF', node: null });

  await chooseFromMenu(pageHead(page), 'Remove');
  await field(page, 'n3 is powered off, and stays off permanently').check();
  await submit(page, 'Remove n3');
  await expect(page.getByRole('main').getByRole('listitem')).toHaveCount(2);

  await page.goto(cluster.url('vms/web'));
  await link(page, 'Give up the lost data').click();
  await submit(page, 'Give up the lost data');
  await expect(page.getByText('This VM awaits its restore')).toBeHidden();
});

test('the cluster is shut down and frozen, and explains why it cannot reboot', async ({ page, newCluster }) => {
  const cluster = await newCluster(1);
  await cluster.createVms({ name: 'db', start_order: 1 }, { name: 'web', start_order: 2 });
  await page.goto(cluster.url('nodes'));
  // The daemons of `holm dev` never reboot their host.
  await chooseFromMenu(pageHead(page), 'Rolling reboot');
  await expect(page.getByRole('dialog').getByRole('alert')).toContainText(/reboot/);
  await expect(button(page, 'Reboot all nodes')).toBeDisabled();
  await button(page, 'Cancel').click();

  await chooseFromMenu(pageHead(page), 'Shut down');
  await field(page, 'Leave the hosts on').check();
  await expect(page.getByRole('dialog')).toContainText('web, then db');
  await expectAccessible(page);
  await submit(page, 'Shut down 2 VMs');
  await expect.poll(async () => (await cluster.vm('db')).status).toBe('SHUTOFF');
  await link(page, 'Cancel shutdown').click();
  await submit(page, 'Cancel shutdown');
  await expect.poll(async () => (await cluster.vm('web')).status).toBe('ACTIVE');

  await chooseFromMenu(pageHead(page), 'Suspend failovers');
  await field(page, 'Reason').fill(MARKUP);
  await submit(page, 'Suspend failovers');
  await expect(page.getByText(MARKUP)).toBeVisible();
  await link(page, 'End the suspension').click();
  await submit(page, 'End suspension');
  await expect(link(page, 'End the suspension')).toBeHidden();

  await chooseFromMenu(pageHead(page), 'Support bundle');
  const [bundle] = await Promise.all([page.waitForEvent('download'), submit(page, 'Save support bundle')]);
  expect(bundle.suggestedFilename()).toMatch(/^holm-support-.*\.txt$/);
});

test('a project gets a quota, which a flavor then exceeds', async ({ page, cluster }) => {
  await page.goto(cluster.url('flavors?do=create'));
  await field(page, 'Name').fill('large');
  await field(page, 'Memory').fill('8192');
  await expect(command(page)).toHaveText('holm flavor create large --vcpus 2 --memory 8G --disk 20G');
  await submit(page, 'Create flavor');
  await expect(row(page, 'large')).toContainText('8 GiB');
  await expectAccessible(page);

  await goTo(page, 'Projects');
  await link(page, 'Create project').click();
  await field(page, 'Name').fill('lab');
  await field(page, 'Description').fill(MARKUP);
  await submit(page, 'Create project');
  await link(page, 'Set quota lab').click();
  await field(page, 'Memory').fill('4 GB');
  await expect(command(page)).toHaveText('holm quota set MEMORY_MB=4G --project lab');
  await expectAccessible(page);
  await submit(page, 'Save');
  await expect(row(page, 'lab')).toContainText(`${MARKUP}00`);
  await expect(row(page, 'lab')).toContainText('0 B of 4 GiB');

  await page.goto(cluster.url('vms?do=create&project=lab'));
  await field(page, 'Flavor').selectOption('large');
  await button(page, 'Create VM').click();
  const refusal = page.getByRole('dialog').getByRole('alert');
  await expect(refusal).toContainText('holm quota list shows the limits and the usage');
  await link(refusal, 'Projects').click();
  await link(page, 'Set quota lab').click();
  await field(page, 'Memory').fill('');
  await submit(page, 'Save');
  await link(page, 'Delete lab').click();
  await submit(page, 'Delete project');
  await expect(row(page, 'lab')).toHaveCount(0);
});

// A development cluster never reboots its host, so this test supplies the responses about the reboot.
test('a rolling reboot shows its plan and its steps, and is cancelled', async ({ page, cluster }) => {
  const nodes = [
    { name: 'n2', vms: 0, done: true },
    { name: 'n3', vms: 2, done: false, step: 'draining' },
  ];
  const running = { id: 1, actor: 'admin', state: 'running', message: MARKUP, nodes, dry_run: false };
  let reboot: object | undefined;
  const writes: string[] = [];
  await page.route(/\/v1\/cluster\/reboot\b/, async (route) => {
    const request = route.request();
    if (request.url().includes('dry_run=true')) return route.fulfill({ json: { ...running, dry_run: true } });
    if (request.method() === 'GET') return reboot ? route.fulfill({ json: reboot }) : route.continue();
    writes.push(`${request.method()} ${request.postData() ?? ''}`);
    reboot = request.method() === 'POST' ? running : { ...running, state: 'cancelled' };
    await route.fulfill({ json: reboot });
  });
  await page.route('**/v1/cluster', async (route) =>
    route.fulfill({ json: { ...(await cluster.api<object>('GET', '/v1/cluster')), reboot } }),
  );
  await page.goto(cluster.url('nodes?do=reboot'));
  await expect(page.getByRole('dialog').getByRole('row')).toHaveText([/Node/, 'n20', 'n32']);
  await field(page, 'Move the VMs back afterwards').check();
  await submit(page, 'Reboot all nodes');
  // A real reboot causes an event.
  await page.reload();
  const status = page.getByRole('region', { name: 'Rolling reboot' });
  await expect(status).toContainText(MARKUP);
  await expect(row(page, 'n3')).toContainText('draining');
  await expectAccessible(page);
  await link(status, 'Cancel reboot').click();
  await submit(page, 'Cancel reboot');
  await expect(link(status, 'Resume reboot')).toBeVisible();
  await page.unrouteAll({ behavior: 'ignoreErrors' });
  expect(writes).toEqual(['POST {"return_vms":true}', 'DELETE ']);
});
