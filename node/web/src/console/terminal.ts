// Connects xterm.js to a VM's serial console. This module is large, so it is loaded on demand.

import '@xterm/xterm/css/xterm.css';
import { FitAddon } from '@xterm/addon-fit';
import { Terminal } from '@xterm/xterm';
import { asProblem, type Problem } from '../api/problem';
import { openSocket, refusalOf } from '../api/socket';
import { pause, send } from '../api/transport';
import { withoutOverlap } from './backlog';

const MESSAGE_LIMIT_BYTES = 32 * 1024;
const RECONNECT_MS = 2000;
const FONT = '"Geist Mono", ui-monospace, monospace';

export interface ConsoleEvents {
  onState: (state: 'connected' | 'reconnecting', problem?: Problem) => void;
  onResize: (rows: number, columns: number) => void;
  /** The user pressed Ctrl+] to move the focus out of the terminal. */
  onLeave: () => void;
}

/** Shows the console in `element`, and reconnects until `signal` is aborted. */
export async function runConsole(
  element: HTMLElement,
  vmId: string,
  events: ConsoleEvents,
  signal: AbortSignal,
): Promise<void> {
  // xterm.js measures the font once.
  await document.fonts.load(`13px ${FONT}`).catch(() => []);
  if (signal.aborted) return;
  const terminal = new Terminal({
    fontFamily: FONT,
    fontSize: 13,
    lineHeight: 1.2,
    scrollback: 5000,
    theme: { background: '#080c0e', foreground: '#dfe8eb', cursor: '#52d6ba' },
  });
  const fit = new FitAddon();
  terminal.loadAddon(fit);
  terminal.open(element);
  terminal.attachCustomKeyEventHandler((event) => {
    const isLeaving = event.ctrlKey && event.key === ']';
    if (isLeaving) events.onLeave();
    return !isLeaving;
  });
  const observer = new ResizeObserver(() => {
    fit.fit();
    events.onResize(terminal.rows, terminal.cols);
  });
  observer.observe(element);
  terminal.focus();

  const base = `/v1/vms/${vmId}`;
  while (!signal.aborted) {
    const problem = await connect(terminal, base, events, signal);
    if (!signal.aborted) events.onState('reconnecting', problem);
    await pause(RECONNECT_MS, signal);
  }
  observer.disconnect();
  terminal.dispose();
}

/** Runs one connection to its end. Returns the problem, if one is known. */
async function connect(
  terminal: Terminal,
  base: string,
  events: ConsoleEvents,
  signal: AbortSignal,
): Promise<Problem | undefined> {
  const socket = openSocket(`${base}/console`, 'holm-console');
  const close = (): void => socket.close();
  signal.addEventListener('abort', close);
  const early: Uint8Array[] = [];
  socket.onmessage = (message) => early.push(new Uint8Array(message.data));
  const closed = new Promise<false>((resolve) => socket.addEventListener('close', () => resolve(false)));
  const opened = new Promise<true>((resolve) => socket.addEventListener('open', () => resolve(true)));
  try {
    if (!(await Promise.race([opened, closed]))) return await refusalOf(`${base}/console`, signal);
    const log = new Uint8Array(await (await send(`${base}/log`, { signal })).arrayBuffer());
    terminal.reset();
    // Input starts afterwards. Otherwise the terminal would answer old queries in the log, and the guest would get that as typing.
    await new Promise<void>((resolve) => terminal.write(log, resolve));
    terminal.write(withoutOverlap(log, Uint8Array.from(early.flatMap((piece) => [...piece]))));
    socket.onmessage = (message) => terminal.write(new Uint8Array(message.data));
    const typing = terminal.onData((text) => sendInput(socket, text));
    events.onState('connected');
    await closed;
    typing.dispose();
    return undefined;
  } catch (error) {
    return asProblem(error);
  } finally {
    signal.removeEventListener('abort', close);
    close();
  }
}

function sendInput(socket: WebSocket, text: string): void {
  const bytes = new TextEncoder().encode(text);
  for (let offset = 0; offset < bytes.length; offset += MESSAGE_LIMIT_BYTES) {
    socket.send(bytes.subarray(offset, offset + MESSAGE_LIMIT_BYTES));
  }
}
