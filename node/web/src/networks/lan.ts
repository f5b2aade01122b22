// The settings of a network that connects VMs to the site's LAN.

import type { CreateNetwork, Network } from '../api/types';

/** Without a subnet, the LAN's router assigns the addresses. */
export interface LanDraft {
  device: string;
  vlan: string;
  hasOwnAddresses: boolean;
  subnet: string;
  range: string;
  gateway: string;
}

export const NEW_LAN: LanDraft = { device: '', vlan: '', hasOwnAddresses: false, subnet: '', range: '', gateway: '' };

export function lanRequest(
  name: string,
  { device, vlan, hasOwnAddresses, subnet, range, gateway }: LanDraft,
): CreateNetwork {
  const addresses = hasOwnAddresses ? { subnet, range: range.replace(/\s/g, ''), gateway: gateway || undefined } : {};
  return { name, kind: 'bridge', device, vlan: vlan ? Number(vlan) : undefined, ...addresses };
}

/** The options of `holm network create`. */
export function lanOptions(lan: LanDraft): Record<string, string | number | null | undefined> {
  const { device, vlan, subnet, range, gateway } = lanRequest('', lan);
  return { device: device || 'DEVICE', vlan, subnet, range, gateway };
}

export function lanOf({ device, vlan, subnet, range, gateway }: Network): LanDraft {
  return {
    device: device ?? '',
    vlan: String(vlan ?? ''),
    hasOwnAddresses: Boolean(subnet),
    subnet: subnet ?? '',
    range: range ?? '',
    gateway: gateway ?? '',
  };
}

type TextKey = 'device' | 'subnet' | 'range' | 'gateway';

/** Only the edited fields, so that a concurrent change of the others stays. An empty text or 0 removes a value. */
export function lanChanges(before: LanDraft, after: LanDraft): Pick<CreateNetwork, TextKey | 'vlan'> {
  const old = lanRequest('', before);
  const now = lanRequest('', after);
  const text = (key: TextKey): string | undefined => (now[key] === old[key] ? undefined : (now[key] ?? ''));
  const vlan = now.vlan === old.vlan ? undefined : (now.vlan ?? 0);
  return { device: text('device'), vlan, subnet: text('subnet'), range: text('range'), gateway: text('gateway') };
}
