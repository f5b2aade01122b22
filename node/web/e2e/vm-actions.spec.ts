import type { Page } from '@playwright/test';
import type { Vm } from '../src/api/types';
import { button, chooseAction, command, expectAccessible, field, link, pageHead, row, submit } from './fixtures/page';
import { expect, test } from './fixtures/test';

test('a VM is paused, renamed, cloned, imaged, rescued and rebuilt', async ({ page, cluster }) => {
  await cluster.createVms({ name: 'web' });
  const isIdle = async (): Promise<boolean> => (await cluster.items('/v1/operations?state=running')).length === 0;
  await page.goto(cluster.url('vms/web'));
  await chooseAction(page, 'Pause');
  await submit(page, 'Pause web');
  await expect(pageHead(page)).toContainText('paused');
  await button(page, 'Resume').click();
  await expect(pageHead(page)).toContainText('active');

  await chooseAction(page, 'Rename');
  await field(page, 'Name').fill('shop');
  await expect(command(page)).toHaveText('holm vm rename web shop');
  await submit(page, 'Rename');
  await expect(page.getByRole('heading', { level: 1 })).toHaveText('shop');

  await chooseAction(page, 'Clone');
  await expectAccessible(page);
  await submit(page, 'Clone');
  await expect.poll(async () => (await cluster.vm('shop-copy')).status).toBe('ACTIVE');
  await chooseAction(page, 'Create image');
  await expect(command(page)).toHaveText('holm image create shop-image --vm shop');
  await submit(page, 'Create image');
  await expect.poll(isIdle).toBe(true);

  await chooseAction(page, 'Rescue');
  await field(page, 'Image').selectOption('shop-image');
  await submit(page, 'Rescue shop');
  await expect.poll(() => cluster.vm('shop')).toMatchObject({ rescue: { name: 'shop-image' }, task_state: null });
  await link(page, 'End the rescue').click();
  await submit(page, 'End rescue');
  await expect(page.getByText('This VM runs a temporary system')).toBeHidden();
  await expect(pageHead(page)).toContainText('active');

  await chooseAction(page, 'Rebuild');
  await expect(page.getByRole('dialog')).toContainText('The trash keeps the present root disk');
  await field(page, 'Image').selectOption('shop-image');
  await submit(page, 'Rebuild shop');
  await expect(page.getByRole('region', { name: 'Machine' })).toContainText('shop-image');
  await expect.poll(isIdle).toBe(true);

  await link(page, 'History').click();
  await expect(row(page, 'VM web was placed on a node')).toContainText(/on n\d/);
  await expect(page.getByRole('table')).not.toContainText(/epoch|node\/\d|[0-9a-f]{8}-[0-9a-f]{4}/);
});

test('the settings for failures, restarts and snapshots are saved @sample', async ({ page, cluster }) => {
  await cluster.createVms({ name: 'web', node: 'n1' });
  await page.goto(cluster.url('vms/web/snapshots'));
  await chooseAction(page, 'Failures and restarts');
  await field(page, 'Run only on n1').uncheck();
  await field(page, 'If its node fails').selectOption('failover');
  await field(page, 'If the guest stops by itself').selectOption('always');
  await field(page, 'Start order').fill('-5');
  await expect(page.getByRole('dialog')).toContainText('A failover discards the root disk');
  await expectAccessible(page);
  const line = await command(page).innerText();
  await submit(page, 'Save');
  const saved = { availability: 'failover', disk_loss: 'recreate', restart_policy: 'always', start_order: -5 };
  expect(await cluster.vm('web')).toMatchObject(saved);
  expect((await cluster.vm('web')).requested_node).toBeFalsy();
  await cluster.sh(line);

  await link(page, 'Schedule snapshots').click();
  await field(page, 'Every').fill('6 hours');
  await expect(command(page)).toHaveText('holm snapshot schedule web --every 6h --keep 7');
  await submit(page, 'Save');
  await link(page, 'Edit schedule').click();
  await expect(field(page, 'Every')).toHaveValue('6 h');
  await field(page, 'Take snapshots regularly').uncheck();
  await submit(page, 'Save');
  await expect(link(page, 'Schedule snapshots')).toBeVisible();
});

/** Simulated guests have no usage and take every size. This adds what a real guest causes to the daemon's responses. */
async function actAsRealGuest(page: Page): Promise<void> {
  const usage = { state: 'measured', cpu_percent: 37, memory_bytes: 512 * 2 ** 20 };
  const pending = {
    changes: ['memory from 4 GiB to 1 GiB'],
    current_vcpus: 1,
    current_memory_mib: 4096,
    current_disk_gib: 1,
    current_volumes: [],
    needs_restart: true,
    obstacle: 'cannot_shrink',
    reason: 'the guest cannot return this memory',
  };
  const real = (vm: Vm): object => ({
    ...vm,
    hypervisor: { ...vm.hypervisor, kind: 'cloud-hypervisor' },
    pending,
    usage,
  });
  await page.route(/\/v1\/(usage\/)?vms(\/[^/?]+(\/usage)?)?(\?|$)/, async (route) => {
    const body = await (await route.fetch()).json();
    await route.fulfill({ json: body.items ? { ...body, items: body.items.map(real) } : body.id ? real(body) : usage });
  });
}

test('the list and the summary show the use of the size that the guest has', async ({ page, cluster }) => {
  await cluster.createVms({ name: 'web' });
  await actAsRealGuest(page);
  await page.goto(cluster.url('vms'));
  await expect(row(page, 'web')).toContainText(/restart needed.*37% of 1.*512 MiB of 4 GiB/);
  await expectAccessible(page);
  await link(page, 'web').click();
  await expect(page.locator('.stats')).toContainText(/37% of 1 vCPU.*512 MiB of 4 GiB/);
  await expect(page.getByText('The guest cannot return this memory')).toBeVisible();
  await expect(page.getByRole('main')).not.toContainText('cannot_shrink');
  await page.unrouteAll({ behavior: 'ignoreErrors' });
});
