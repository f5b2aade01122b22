// Measures the list with 10,000 VMs on a real daemon, and prints one line of JSON per page load. No figure makes it fail.
// The VMs are placed and powered off. Set HOLM_BENCH_VMS to a multiple of 1,000 for another number.

import type { Page } from '@playwright/test';
import { expect, test } from '../fixtures/test';

const VMS = Number(process.env.HOLM_BENCH_VMS ?? 10_000);
const BATCH = 1000;
const LOADS = 3;
const SEARCHES = ['rack', 'rack3', 'rack3-12', '', '-77', 'no such vm', ''];

/** Marks, in the page, the frames that show the first rows and the complete list. */
function markFrames(total: string): void {
  const pending = new Map([
    ['first', () => document.querySelector('tbody a') !== null],
    ['all', () => document.querySelector('.amount')?.textContent === total],
  ]);
  new MutationObserver(() => {
    for (const [mark, isReached] of pending) {
      if (isReached() && pending.delete(mark)) requestAnimationFrame(() => setTimeout(() => performance.mark(mark)));
    }
  }).observe(document, { childList: true, characterData: true, subtree: true });
}

/** The time from an input event to the end of the frame that shows its result. */
function measureSearch(page: Page, text: string): Promise<number> {
  return page.getByLabel('Search VMs').evaluate(async (input: HTMLInputElement, value) => {
    const started = performance.now();
    input.value = value;
    input.dispatchEvent(new Event('input', { bubbles: true }));
    await new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve)));
    return Math.round(performance.now() - started);
  }, text);
}

test('the list of VMs', async ({ browser, newCluster }) => {
  const cluster = await newCluster(1);
  const plenty = { total: 100_000_000 };
  await cluster.api('PATCH', '/v1/nodes/n1', { inventory: { VCPU: plenty, MEMORY_MB: plenty, DISK_GB: plenty } });
  await cluster.sh('holm dev guest kernel && holm image import kernel --name tiny');
  for (let batch = 0; batch < VMS / BATCH; batch += 1) {
    await cluster.api('POST', '/v1/vms', {
      name: `rack${batch}`,
      count: BATCH,
      image: 'tiny',
      memory_mib: 128,
      off: true,
    });
  }
  await expect.poll(async () => (await cluster.items('/v1/vms?status=BUILD&limit=1')).length).toBe(0);

  for (let load = 0; load < LOADS; load += 1) {
    // A new context has an empty cache.
    const page = await browser.newPage();
    await page.addInitScript(markFrames, `${VMS.toLocaleString('en')} VMs`);
    await page.goto(cluster.url('vms'));
    await page.waitForFunction(() => performance.getEntriesByName('all').length > 0, null, { polling: 500 });
    const markMs = (name: string): Promise<number> =>
      page.evaluate((mark) => Math.round(performance.getEntriesByName(mark)[0]?.startTime ?? Number.NaN), name);
    const filterMs: number[] = [];
    for (const text of SEARCHES) {
      filterMs.push(await measureSearch(page, text));
      if (text === 'no such vm') await expect(page.getByText('No VM matches')).toBeVisible();
    }
    const times = { first_rows_ms: await markMs('first'), all_rows_ms: await markMs('all'), filter_ms: filterMs };
    console.log(JSON.stringify({ vms: VMS, ...times }));
    await page.close();
  }
});
