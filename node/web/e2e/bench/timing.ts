import { type Browser, expect, type Page } from '@playwright/test';

/** Waits for a mark, and returns its time since the start of the navigation. */
export function markMs(page: Page, name: string): Promise<number> {
  return page.evaluate(
    (mark) =>
      new Promise<number>((resolve) => {
        new PerformanceObserver((marks) => {
          for (const entry of marks.getEntriesByName(mark)) resolve(Math.round(entry.startTime));
        }).observe({ type: 'mark', buffered: true });
      }),
    name,
  );
}

/** Chromium spends more than a second of processor time on the controls of each new window. */
export async function waitUntilIdle(browser: Browser): Promise<void> {
  const session = await browser.newBrowserCDPSession();
  let beforeS = Number.NEGATIVE_INFINITY;
  const usedSinceLastS = async (): Promise<number> => {
    const { processInfo } = await session.send('SystemInfo.getProcessInfo');
    const totalS = processInfo.reduce((sum, { cpuTime }) => sum + cpuTime, 0);
    const usedS = Math.abs(totalS - beforeS);
    beforeS = totalS;
    return usedS;
  };
  await expect.poll(usedSinceLastS, { intervals: [500] }).toBeLessThan(0.025);
  await session.detach();
}
