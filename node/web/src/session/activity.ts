// Reports the user's input to the node, which enforces the idle limit. The page's own polling does not count.

import { routeUrl } from '../api/client';
import { send, sessionSecret } from '../api/transport';

export const REPORT_INTERVAL_MS = 1000;
const INPUTS = ['keydown', 'input', 'pointerdown', 'pointermove', 'wheel'];

let nextAt = 0;

/** Restarts the idle time of the session. */
export async function markActive(): Promise<void> {
  if (performance.now() < nextAt || !sessionSecret()) return;
  // Reports must not use up the browser's connections to a slow node.
  nextAt = Infinity;
  // `send` handles an ended session, and the next call repeats a lost report.
  await send(routeUrl('get', '/v1/whoami'), { headers: { 'Holm-Active': '1' }, isDirect: true }).catch(() => {});
  nextAt = performance.now() + REPORT_INTERVAL_MS;
}

export function reportActivity(): { close: () => void } {
  const closed = new AbortController();
  // Consoles and screens keep their events from bubbling.
  const options = { capture: true, passive: true, signal: closed.signal };
  for (const input of INPUTS) addEventListener(input, markActive, options);
  void markActive();
  return { close: () => closed.abort() };
}
