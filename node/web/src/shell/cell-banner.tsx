import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { sendForJson } from '../api/transport';
import { mayOpen } from '../session/session';
import { Callout } from '../widgets/callout';

/** The page comes from the top, so it can offer features that the cell lacks. */
async function releaseWarning(): Promise<string> {
  const release = async (isDirect: boolean): Promise<string> =>
    (await sendForJson<{ version: string }>('/health', { isDirect })).version;
  const [top, cell] = await Promise.all([release(true), release(false)]);
  return top === cell ? '' : `The cell runs Holm ${cell} and the top runs ${top}, so parts of this page may not work.`;
}

export function CellBanner({ cell }: { cell: string }): VNode {
  const [warning, setWarning] = useState('');
  useEffect(() => {
    // The banner about stale data reports a cell that does not respond.
    releaseWarning().then(setWarning, () => undefined);
  }, []);
  return (
    <section class="cell-banner" aria-label="Managed cell">
      <Callout tone="info" title={`You are managing the cell ${cell}. Every change applies there.`} text={warning}>
        <p>
          <a class="inline" href={mayOpen('cells') ? '/ui/' : '/ui/vms'}>
            Back to the top
          </a>
        </p>
      </Callout>
    </section>
  );
}
