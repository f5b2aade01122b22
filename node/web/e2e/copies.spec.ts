// The tests cannot use DRBD. The page therefore gets the state of the copies from the test, while the daemon has one copy.

import type { Page } from '@playwright/test';
import type { Vm } from '../src/api/types';
import { button, command, expectAccessible, link, submit } from './fixtures/page';
import { expect, test } from './fixtures/test';

/** Shows `db` with copies on n1 and n2. Only reads by name are changed, and the page writes by id. */
async function showCopies(page: Page, url: string, state: string, copyState: string): Promise<void> {
  const copies = ['n1', 'n2'].map((node) => ({ node, node_up: true, state: copyState, is_primary: node === 'n1' }));
  const verification = { at: '2026-01-02T03:04:05Z', differing_bytes: 8192, needs_repair: false };
  const replication = { state, copies, verification, survives_failure: state === 'protected', transport: 'plain' };
  await page.route('**/v1/vms/db', async (route) => {
    const vm: Vm = await (await route.fetch()).json();
    await route.fulfill({ json: { ...vm, copies: 2, replication } satisfies Vm });
  });
  await page.goto(url);
}

test.afterEach(({ page }) => page.unrouteAll({ behavior: 'ignoreErrors' }));

test('a second copy states its cost, and the reason for a refusal @sample', async ({ page, cluster }) => {
  await cluster.createVms({ name: 'db', node: 'n1', disk_gib: 2 });
  await page.goto(cluster.url('vms/db/disks'));
  await link(page, 'Add second copy').click();
  await expect(page.getByRole('dialog')).toContainText(/takes 2 GiB on another node.*reboot/);
  await expect(command(page)).toHaveText('holm vm set db --copies 2');
  await button(page, 'Add second copy').click();
  await expect(page.getByRole('alert')).toContainText('binds the VM to n1, so it cannot fail over');
  expect((await cluster.vm('db')).copies).toBe(1);
});

test('current copies can be verified or removed', async ({ page, cluster }) => {
  await cluster.createVms({ name: 'db', node: 'n1' });
  await showCopies(page, cluster.url('vms/db/disks'), 'protected', 'current');
  await expect(page.getByRole('region', { name: 'Copies' })).toContainText('The copies differed in 8 KiB');
  await link(page, 'Verify copies').click();
  await expect(command(page)).toHaveText('holm vm copies verify db');
  await button(page, 'Verify copies').click();
  await expect(page.getByRole('alert')).toContainText('VM db has only one copy');
  await button(page, 'Cancel').click();

  await link(page, 'Remove second copy').click();
  await expect(page.getByRole('dialog')).toContainText('permanently deletes the copy on n2.');
  await expect(command(page)).toHaveText('holm vm set db --copies 1');
  const request = page.waitForRequest((one) => one.method() === 'PATCH');
  await submit(page, 'Remove second copy');
  expect((await request).postDataJSON()).toEqual({ copies: 1 });
});

test('a waiting VM offers each copy, and states the loss', async ({ page, cluster }) => {
  await cluster.createVms({ name: 'db', node: 'n1' });
  await showCopies(page, cluster.url('vms/db/disks'), 'waiting', 'unverified');
  await link(page, 'Keep the copy on n2').click();
  await expect(page.getByRole('dialog')).toContainText('Writes that only the copy on n1 has are lost permanently');
  await expect(command(page)).toHaveText('holm vm copies keep db --node n2 --accept-data-loss');
  await button(page, 'Keep this copy').click();
  await expect(page.getByRole('alert')).toContainText('VM db has only one copy');
  await expectAccessible(page);
});
