// Reports the user's input to the node, which enforces the idle limit. The page's own polling does not count.

import { routeUrl } from '../api/client';
import { send, sessionSecret } from '../api/transport';

const REPORT_INTERVAL_MS = 1000;
const INPUTS = ['keydown', 'input', 'pointerdown', 'pointermove', 'wheel'];

export function reportActivity(): { close: () => void } {
  const closed = new AbortController();
  let nextAt = 0;
  async function report(): Promise<void> {
    if (performance.now() < nextAt || !sessionSecret()) return;
    // Reports must not use up the browser's connections to a slow node.
    nextAt = Infinity;
    // `send` handles an ended session, and the next input repeats a lost report.
    await send(routeUrl('get', '/v1/whoami'), { headers: { 'Holm-Active': '1' }, isDirect: true }).catch(() => {});
    nextAt = performance.now() + REPORT_INTERVAL_MS;
  }
  // Consoles and screens keep their events from bubbling.
  for (const input of INPUTS) addEventListener(input, report, { capture: true, passive: true, signal: closed.signal });
  void report();
  return { close: () => closed.abort() };
}
