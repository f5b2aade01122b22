// Measures the list of VMs on a real daemon, and prints one line of JSON per page load. No figure makes it fail.
// `cargo xtask bench` reads these lines. docs/performance.md describes the method.

import type { Browser, Page } from '@playwright/test';
import type { Cluster } from '../fixtures/cluster';
import { expect, test } from '../fixtures/test';
import { markMs, waitUntilIdle } from './timing';

/** A multiple of `BATCH`. */
const VMS = Number(process.env.HOLM_BENCH_VMS ?? 10_000);
const LOADS = Number(process.env.HOLM_BENCH_LOADS ?? 5);
const BATCH = 100;
const SEARCHES = ['rack', 'rack0', 'rack0-12', '', '-77', 'no such vm', ''];

/** Creates VMs that are placed and powered off. Their names are not in the order of their creation. */
async function fill(cluster: Cluster, vms: number): Promise<void> {
  const plenty = { total: 100_000_000 };
  await cluster.api('PATCH', '/v1/nodes/n1', { inventory: { VCPU: plenty, MEMORY_MB: plenty, DISK_GB: plenty } });
  await cluster.sh('holm dev guest kernel && holm image import kernel --name tiny');
  for (let batch = 0; batch < vms / BATCH; batch += 1) {
    const name = `rack${[...String(batch)].reverse().join('')}`;
    await cluster.api('POST', '/v1/vms', { name, count: BATCH, image: 'tiny', memory_mib: 128, off: true });
  }
  await expect.poll(async () => (await cluster.items('/v1/vms?status=BUILD&limit=1')).length).toBe(0);
}

/** Marks, in the page, the ends of the frames that show the first rows and the complete list. */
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

/** The time from an input event to the end of the frame that shows its result, and the number of VMs in that frame. */
function search(page: Page, text: string): Promise<{ ms: number; amount?: string | null }> {
  return page.getByLabel('Search VMs').evaluate(async (input: HTMLInputElement, value) => {
    const started = performance.now();
    input.value = value;
    input.dispatchEvent(new Event('input', { bubbles: true }));
    await new Promise(requestAnimationFrame);
    const amount = document.querySelector('.amount')?.textContent;
    // A timer runs after the style, layout and paint of this frame.
    await new Promise((resolve) => setTimeout(resolve));
    return { ms: Math.round(performance.now() - started), amount };
  }, text);
}

async function measureLoad(browser: Browser, cluster: Cluster, vms: number): Promise<object> {
  const total = `${vms.toLocaleString('en')} VMs`;
  // A new context has an empty cache.
  const page = await browser.newPage();
  await page.addInitScript(markFrames, total);
  await waitUntilIdle(browser);
  await page.goto(cluster.url('vms'), { waitUntil: 'commit' });
  const allRowsMs = await markMs(page, 'all');
  const filterMs: number[] = [];
  for (const text of SEARCHES) {
    const { ms, amount } = await search(page, text);
    filterMs.push(ms);
    if (text === '') expect(amount).toBe(total);
    if (text === '-77') expect(amount).toBe(`${vms / BATCH} of ${total}`);
  }
  const firstRowsMs = await markMs(page, 'first');
  await page.close();
  return { vms, first_rows_ms: firstRowsMs, all_rows_ms: allRowsMs, filter_ms: filterMs };
}

test('the list of VMs', async ({ browser, newCluster }) => {
  const clusters = new Map<number, Cluster>();
  for (const vms of [BATCH, VMS]) {
    const cluster = await newCluster(1);
    await fill(cluster, vms);
    clusters.set(vms, cluster);
  }
  // The sizes take turns, so that both meet the machine in the same state.
  for (let load = 0; load < LOADS; load += 1) {
    for (const [vms, cluster] of clusters) console.log(JSON.stringify(await measureLoad(browser, cluster, vms)));
  }
});
