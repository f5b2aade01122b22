// Connects noVNC to a VM's screen. This module is large, so it is loaded on demand.

import RFB from '@novnc/novnc';
import { read, routeUrl } from '../api/client';
import { asProblem } from '../api/problem';
import { openSocket, refusalOf } from '../api/socket';
import { pause } from '../api/transport';
import type { Keyboard } from './typing';

const RECONNECT_MS = 1000;
/** Each attempt adds audit records, so failures are repeated slowly. */
const RETRY_LIMIT_MS = 30_000;
const NO_KEYSYM = 0;
const NOT_OPENED = 'The connection was closed. If this continues, check whether a proxy blocks WebSockets.';

export interface Connection extends Keyboard {
  focus: () => void;
  setScaled: (isScaled: boolean) => void;
}

export interface Link {
  connection?: Connection;
  /** Why there is no connection. */
  reasons?: (string | null | undefined)[];
}

/** Shows the screen in `element`, and reconnects until `signal` is aborted. */
export async function runViewer(
  element: HTMLElement,
  vm: string,
  onChange: (link: Link) => void,
  signal: AbortSignal,
): Promise<void> {
  const url = routeUrl('get', '/v1/vms/{vm}/screen', { path: { vm } });
  let failures = 0;
  while (!signal.aborted) {
    let reasons: Link['reasons'];
    try {
      const { available, reason } = await read('/v1/vms/{vm}/screen/status', { path: { vm }, signal });
      signal.throwIfAborted();
      const failure = available && (await connect(element, url, onChange, signal));
      failures = failure ? failures + 1 : 0;
      const refusal = failure === NOT_OPENED && (await refusalOf(url, signal));
      if (refusal) throw refusal;
      reasons = [failure || reason];
    } catch (error) {
      const { message, hint } = asProblem(error);
      reasons = [message, hint];
    }
    if (!signal.aborted) onChange({ reasons });
    await pause(Math.min(RECONNECT_MS * 2 ** failures, RETRY_LIMIT_MS), signal);
  }
}

/** Runs one connection to its end. Returns the reason if it was never established. */
async function connect(
  element: HTMLElement,
  url: string,
  onChange: (link: Link) => void,
  signal: AbortSignal,
): Promise<string | undefined> {
  const rfb = new RFB(element, openSocket(url, 'holm-screen'));
  rfb.background = 'none';
  // The server confirms this only with its first picture. Earlier keys would be typed as on a US keyboard.
  rfb._qemuExtKeyEventSupported = true;
  const canvas = element.querySelector('canvas');
  if (canvas) Object.assign(canvas, { tabIndex: 0, role: 'application', ariaLabel: "The guest's screen" });
  // noVNC releases the held keys only when the whole window loses the focus.
  canvas?.addEventListener('blur', () => dispatchEvent(new Event('blur')));

  const ended = new AbortController();
  const connection: Connection = {
    closed: AbortSignal.any([signal, ended.signal]),
    focus: () => rfb.focus({ preventScroll: true }),
    setScaled: (isScaled) => {
      rfb.scaleViewport = isScaled;
    },
    press: (chord) => {
      for (const code of chord) rfb.sendKey(NO_KEYSYM, code, true);
      for (const code of chord.toReversed()) rfb.sendKey(NO_KEYSYM, code, false);
    },
  };
  let failure: string | undefined = NOT_OPENED;
  rfb.addEventListener('securityfailure', (event) => {
    failure = (event as CustomEvent<{ reason?: string }>).detail.reason || failure;
  });
  rfb.addEventListener('connect', () => {
    failure = undefined;
    onChange({ connection });
  });
  signal.addEventListener('abort', () => rfb.disconnect(), { signal: ended.signal });
  await new Promise((resolve) => rfb.addEventListener('disconnect', resolve));
  ended.abort();
  return failure;
}
