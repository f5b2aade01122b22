// The provider returns a trial sign-in to a new tab, which passes the response to the form that waits for it.

export type TrialMessage = { response: string } | { received: string };

export function openTrialChannel(onMessage: (message: TrialMessage) => void): BroadcastChannel {
  const channel = new BroadcastChannel('holm.sso-trial');
  channel.onmessage = ({ data }) => onMessage(data);
  return channel;
}

/** The provider's response in a pasted address, without decoding it. */
export function responseIn(address: string): string | undefined {
  return address.trim().split('#sso-trial=')[1] || undefined;
}

/** Whether `response` belongs to the trial that began at `url`. Several forms can wait at once. */
export function isResponseTo(url: string, response: string): boolean {
  return new URL(url).searchParams.get('state') === new URLSearchParams(response).get('state');
}
