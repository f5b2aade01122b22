import type { VNode } from 'preact';
import { useEffect } from 'preact/hooks';
import { read } from '../api/client';
import { lastCluster } from '../live/members';
import { useQuery } from '../live/query';
import { may } from '../session/session';
import { Callout } from '../widgets/callout';
import { CheckField, TextField } from '../widgets/fields';
import type { LanDraft } from './lan';

export function LanFields({ lan, onChange }: { lan: LanDraft; onChange: (lan: LanDraft) => void }): VNode {
  const cluster = lastCluster.value;
  const node = may('GET /v1/nodes/{node}/interfaces') ? cluster?.node.name : undefined;
  const query = useQuery(
    node ?? null,
    (signal) => read('/v1/nodes/{node}/interfaces', { path: { node: node ?? '' }, signal }),
    { isPreview: true },
  );
  const found = query.data?.items.filter(({ name }) => name !== 'lo') ?? [];
  const ownAddress = cluster?.members.find(({ name }) => name === node)?.api_addr.replace(/:\d+$/, '/') ?? '';
  const likely = found.find(({ addresses }) => addresses.some((one) => one.startsWith(ownAddress))) ?? found[0];
  useEffect(() => (likely && !lan.device ? onChange({ ...lan, device: likely.name }) : undefined), [likely?.name]);

  const bind = (
    key: 'device' | 'vlan' | 'subnet' | 'range' | 'gateway',
  ): { value: string; onChange: (text: string) => void } => ({
    value: lan[key],
    onChange: (text) => onChange({ ...lan, [key]: key === 'range' ? text : text.trim() }),
  });
  const known = found.map(({ name, addresses: [first] }) => `\`${name}\`${first ? ` (${first})` : ''}`).join(', ');
  const chosen = found.find(({ name }) => name === lan.device);
  return (
    <>
      <TextField
        label="Interface"
        required
        {...bind('device')}
        placeholder="eth0"
        help={`The interface or bridge that connects each node to the LAN. It needs the same name on all nodes.${known && ` ${node} has ${known}.`}`}
      />
      {chosen?.bridge_config && !lan.vlan && (
        <Callout tone="warn" title={`${chosen.manager} manages ${chosen.name}, so it needs a bridge first`}>
          <details class="more">
            <summary>Show the steps for each node</summary>
            <pre class="sheet-text">{chosen.bridge_config}</pre>
          </details>
        </Callout>
      )}
      <TextField label="VLAN" type="number" min={1} {...bind('vlan')} placeholder="None" />
      <CheckField
        label="Let Holm assign the addresses"
        value={lan.hasOwnAddresses}
        onChange={(hasOwnAddresses) => onChange({ ...lan, hasOwnAddresses })}
        help="Select this to give VMs fixed addresses. Otherwise your router assigns them."
      />
      {lan.hasOwnAddresses && (
        <>
          <TextField label="Subnet of the LAN" required {...bind('subnet')} help="For example, `192.168.1.0/24`." />
          <TextField
            label="Addresses for VMs"
            required
            {...bind('range')}
            help="For example, `192.168.1.100-192.168.1.150`. Your router must not give these to other machines."
          />
          <TextField label="Router" {...bind('gateway')} help="For example, `192.168.1.1`." />
        </>
      )}
    </>
  );
}
