import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { write } from '../api/client';
import type { Network } from '../api/types';
import { notify } from '../shell/notices';
import { holm } from '../text/command';
import { Callout } from '../widgets/callout';
import { FormPanel } from '../widgets/panel';
import { lanChanges, lanOf } from './lan';
import { LanFields } from './lan-fields';

export function ChangeLanPanel({ network }: { network: Network }): VNode {
  const { id, name, project } = network;
  const [before] = useState(lanOf(network));
  const [lan, setLan] = useState(before);
  const body = lanChanges(before, lan);

  async function submit(): Promise<undefined> {
    const { warnings } = await write('patch', '/v1/networks/{network}', { path: { network: id }, project, body });
    notify(`Changed network ${name}.`, warnings);
  }

  return (
    <FormPanel
      title={`LAN of network ${name}`}
      command={holm('network set', [name], {
        ...body,
        'no-gateway': lan.hasOwnAddresses && body.gateway === '',
        'site-dhcp': !lan.hasOwnAddresses && before.hasOwnAddresses,
        project,
      })}
      submitLabel="Change LAN"
      isBlocked={Object.values(body).every((value) => value === undefined)}
      onSubmit={submit}
    >
      <LanFields lan={lan} onChange={setLan} />
      {network.vm_count > 0 && (body.subnet ?? body.range ?? body.gateway) !== undefined && (
        <Callout tone="warn" title="Restart the running VMs afterwards">
          A VM whose address no longer fits gets a new one. It is unreachable until its guest uses that address.
        </Callout>
      )}
    </FormPanel>
  );
}
