// A user can close a form before its response arrives. The response must then not navigate.

import type { Page } from '@playwright/test';
import { button, goTo, link, recordNotices } from './fixtures/page';
import { expect, test } from './fixtures/test';

/** Submits the open form, closes it, and opens the upload form. Only then does the request reach the daemon. */
async function submitAndLeave(page: Page, label: string, notice: string): Promise<void> {
  const shownNotices = await recordNotices(page);
  let release = (): void => {};
  const released = new Promise<void>((resolve) => {
    release = resolve;
  });
  await page.route('**/v1/vms{,/*}', async (route) => {
    if (route.request().method() !== 'GET') await released;
    await route.continue();
  });
  await button(page.getByRole('dialog'), label).click();
  await page.keyboard.press('Escape');
  await goTo(page, 'Images');
  await link(page, 'Upload image').click();
  release();
  await expect.poll(shownNotices).toContain(notice);
}

test('a late creation does not leave the current form @sample', async ({ page, cluster }) => {
  await page.goto(cluster.url('vms?do=create'));
  await submitAndLeave(page, 'Create VM', 'Creating vm-1.');
  expect(await page.evaluate(() => location.href)).toBe(cluster.url('images?do=upload'));
});

test('a late deletion does not leave the current form', async ({ page, cluster }) => {
  await cluster.createVms({ name: 'web', off: true });
  await page.goto(cluster.url('vms/web?do=delete'));
  await submitAndLeave(page, 'Delete web', 'Deleting web.');
  expect(await page.evaluate(() => location.href)).toBe(cluster.url('images?do=upload'));
});
