// The tab to which the provider returns a trial sign-in. It needs no session, and sends no requests.

import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { Entrance } from '../session/sign-in';
import { Callout } from '../widgets/callout';
import { Copyable } from '../widgets/copyable';
import { openTrialChannel, responseIn } from './sso-trial-channel';

export function TrialReturn(): VNode {
  const [address] = useState(location.href);
  const [isReceived, setReceived] = useState(false);
  useEffect(() => {
    // The response contains a code, which does not belong in the browser's history.
    history.replaceState(null, '', location.pathname);
    const response = responseIn(address) ?? '';
    const channel = openTrialChannel((message) => {
      if ('received' in message && message.received === response) setReceived(true);
    });
    channel.postMessage({ response });
    return () => channel.close();
  }, []);
  return (
    <Entrance title="Trial sign-in">
      {isReceived ? (
        <Callout tone="info" text="Close this tab. The result is in the tab in which you began the trial." />
      ) : (
        <>
          <p>To see the result, copy this address, and paste it into the form in which you began the trial.</p>
          <Copyable label="Address" text={address} />
        </>
      )}
    </Entrance>
  );
}
