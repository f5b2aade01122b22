// WebSockets to the API.

import { asProblem, type Problem } from './problem';
import { apiUrl } from './remote';
import { send, sessionSecret } from './transport';

/** A browser cannot add headers to a handshake, so the session's secret is sent as a second protocol. */
export function openSocket(url: string, protocol: string): WebSocket {
  const secret = sessionSecret();
  const protocols = secret ? [protocol, `holm-session.${secret}`] : [protocol];
  const socket = new WebSocket(location.origin.replace(/^http/, 'ws') + apiUrl(url), protocols);
  socket.binaryType = 'arraybuffer';
  return socket;
}

/** A browser hides why a handshake was refused, but an ordinary request for the same URL gets the reason. */
export async function refusalOf(url: string, signal: AbortSignal): Promise<Problem | undefined> {
  const problem = await send(url, { signal }).then(() => undefined, asProblem);
  return problem?.code === 'upgrade_required' ? undefined : problem;
}
