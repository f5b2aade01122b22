import type { Cluster } from './fixtures/cluster';
import {
  button,
  chooseFromMenu,
  command,
  expectAccessible,
  field,
  link,
  pageHead,
  row,
  screenshot,
  submit,
} from './fixtures/page';
import { expect, test } from './fixtures/test';

/** Creates pinned VMs and a failover VM on n1, without tying them to it. */
async function fillFirstNode(cluster: Cluster): Promise<void> {
  for (const node of ['n2', 'n3']) await cluster.api('PATCH', `/v1/nodes/${node}`, { enabled: false });
  await cluster.createVms(
    { name: 'database' },
    { name: 'till', count: 2 },
    { name: 'proxy', availability: 'failover', disk_loss: 'recreate' },
  );
  for (const node of ['n2', 'n3']) await cluster.api('PATCH', `/v1/nodes/${node}`, { enabled: true });
  await expect.poll(async () => (await cluster.vm('proxy')).availability_in_force).toBe('failover');
}

test('placement gives the reason for each node @sample', async ({ page, cluster }) => {
  await cluster.api('PATCH', '/v1/nodes/n3', { enabled: false });
  await cluster.createVms({ name: 'web' }, { name: 'huge', memory_mib: 65_536 });

  await page.goto(cluster.url('vms/web/placement'));
  const { node } = await cluster.vm('web');
  await expect(page.getByRole('region', { name: `Why ${node} was chosen` })).toContainText(
    '2 nodes passed every filter',
  );
  await expect(row(page, String(node))).toContainText('runs here');
  await expect(row(page, 'n3')).toContainText('refused');
  await expectAccessible(page);

  await page.goto(cluster.url('vms/huge'));
  await link(page, 'See the reason for each node').click();
  await expect(pageHead(page)).toContainText('waiting');
  await expect(row(page, 'n1')).toContainText(/refused.*memory/i);
  await expect(page.getByRole('region', { name: 'What would help' })).toBeVisible();
});

test('what-if draws the VMs that stop or lose data', async ({ page, cluster }) => {
  await fillFirstNode(cluster);
  await page.goto(cluster.url('nodes'));
  await link(page, 'What if n1 fails?').click();
  await expect(page.getByRole('listitem', { name: 'Not running' })).toContainText(
    /database.*Its disks exist only there/,
  );
  await expect(page.getByRole('listitem', { name: /^To n[23]$/ })).toContainText(/proxy.*loses its root disk/);
  await expect(command(page)).toHaveText('holm cluster what-if --lose n1');
  await expectAccessible(page);
  await page.emulateMedia({ colorScheme: 'dark' });
  await screenshot(page, 'what-if');

  await page.getByRole('radiogroup', { name: 'n2' }).getByLabel('Fails').check();
  await expect(page.getByRole('main')).toContainText(/Holm could not move VMs automatically.*(quorum|majority)/);
  expect((await cluster.vm('proxy')).node).toBe('n1');
});

test('a drain states its cost first, and empties the node', async ({ page, cluster }) => {
  await fillFirstNode(cluster);
  await page.goto(cluster.url('nodes/n1'));
  await expect(page.getByRole('figure', { name: 'Memory' }).locator('canvas')).toBeVisible();
  await expectAccessible(page);

  await chooseFromMenu(pageHead(page), 'Drain');
  await field(page, 'Method').selectOption('stop');
  await expect(page.getByRole('dialog')).toContainText(/proxy.*Downtime: a pause/);
  await expect(page.getByRole('listitem', { name: 'Not running' })).toContainText('database');

  await field(page, 'Method').selectOption('live');
  await expect(page.getByRole('dialog')).toContainText('Migrates with its disks while it keeps running.');
  await expect(command(page)).toHaveText('holm node drain n1 --migrate');
  await submit(page, 'Drain n1');
  await expect(page.getByText('No VM runs on it.')).toBeVisible();
  expect(await cluster.items('/v1/vms?node=n1')).toEqual([]);

  await link(page, 'Uncordon').click();
  await submit(page, 'Uncordon n1');
  await expect(pageHead(page).getByText('up', { exact: true })).toBeVisible();
});

test('the plan of a drain includes a VM that arrives while the form is open', async ({ page, cluster }) => {
  await page.goto(cluster.url('nodes/n1?do=drain'));
  await field(page, 'Method').selectOption('stop');
  await expect(button(page, 'Drain n1')).toBeEnabled();
  await fillFirstNode(cluster);
  await expect(page.getByRole('dialog')).toContainText(/proxy.*Migrates with its disks/);
});

test('a running operation is shown on every page, and can be cancelled', async ({ page, cluster }) => {
  await cluster.createVms({ name: 'ledger', off: true });
  const { id, created_at } = await cluster.vm('ledger');
  // A restore runs until its disk arrives, and this test sends none.
  await cluster.api('PUT', '/v1/vms/ledger/restore', { source: id, taken_at: created_at, disk_sha256: 'none' });
  await page.goto(cluster.url('images'));
  const tray = page.getByRole('region', { name: 'Running operations' });
  await tray.getByRole('link', { name: /ledger/ }).click();
  await page.getByRole('link', { name: /^Cancel .*ledger/ }).click();
  await submit(page, 'Cancel operation');
  await expect(page.getByRole('row', { name: /ledger/ })).toContainText('cancelled');
  await expect(tray).toBeHidden();
});

test('a blocked drain is announced, reported and cancelled', async ({ page, cluster }) => {
  await cluster.createVms({ name: 'tied', node: 'n2' });
  await page.goto(cluster.url('nodes/n2?do=drain'));
  await expect(page.getByRole('dialog')).toContainText('This drain would not finish');
  await submit(page, 'Drain n2');
  await expect(page.getByText('The drain is blocked')).toBeVisible();
  await link(page, 'Cancel drain').click();
  await submit(page, 'Cancel drain');
  await expect(pageHead(page)).toContainText('cordoned');
  expect(await cluster.vm('tied')).toMatchObject({ node: 'n2', status: 'ACTIVE' });
});

test('a VM that a drain has stopped can be kept off', async ({ page, cluster }) => {
  await cluster.createVms({ name: 'db', node: 'n2' });
  await cluster.sh('holm node drain n2 --pinned stop');
  await page.goto(cluster.url('vms/db'));
  await expect(page.getByText('This VM will start again')).toBeVisible();
  await link(page, 'Stop').click();
  await expect(page.getByRole('dialog')).toContainText('cancels the start');
  await submit(page, 'Stop db');
  await expect(page.getByText('This VM will start again')).toBeHidden();
});
