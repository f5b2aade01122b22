// Measures the first view of a real top with few and with many simulated cells. No figure makes it fail.

import { loadavg } from 'node:os';
import type { Browser } from '@playwright/test';
import type { Cluster } from '../fixtures/cluster';
import { shops } from '../fixtures/fleet';
import { test } from '../fixtures/test';
import { markMs, waitUntilIdle } from './timing';

const [FEW, MANY] = [3, Number(process.env.HOLM_BENCH_CELLS ?? 500)];
const LOADS = Number(process.env.HOLM_BENCH_LOADS ?? 5);

/** Marks, in the page, the end of the frame that shows the figures and the cells that need attention. */
function markFrame(): void {
  const observer = new MutationObserver(() => {
    if (!document.querySelector('.attention a')) return;
    observer.disconnect();
    requestAnimationFrame(() => setTimeout(() => performance.mark('fleet')));
  });
  observer.observe(document, { childList: true, subtree: true });
}

async function measureLoad(browser: Browser, top: Cluster): Promise<number> {
  // A new context has an empty cache.
  const page = await browser.newPage();
  await page.addInitScript(markFrame);
  await waitUntilIdle(browser);
  await page.goto(top.url(), { waitUntil: 'commit' });
  const ms = await markMs(page, 'fleet');
  await page.close();
  return ms;
}

function median(values: number[]): number {
  return values.toSorted((a, b) => a - b)[Math.floor(values.length / 2)] ?? Number.NaN;
}

test('the first view of a fleet', async ({ browser, newCluster, simulatedCells }) => {
  const [small, large] = [await newCluster(1), await newCluster(1)];
  await simulatedCells.join(small, shops(FEW));
  await simulatedCells.join(large, shops(MANY));
  const [fewMs, manyMs]: [number[], number[]] = [[], []];
  // The sizes take turns, so that both meet the machine in the same state.
  for (let load = 0; load < LOADS; load += 1) {
    fewMs.push(await measureLoad(browser, small));
    manyMs.push(await measureLoad(browser, large));
  }
  console.log(
    JSON.stringify({
      first_view_ms: { [FEW]: fewMs, [MANY]: manyMs },
      median_ms: median(manyMs),
      ratio: Number((median(manyMs) / median(fewMs)).toFixed(2)),
      load_average: loadavg()[0],
    }),
  );
});
