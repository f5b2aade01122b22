// The settings of a network that connects VMs to the site's LAN.

import type { CreateNetwork } from '../api/types';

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
