// The identity that a guest reads from its SMBIOS tables.

import type { Vm } from '../api/types';

export type Smbios = NonNullable<Vm['smbios']>;

export const SMBIOS_FIELDS: [key: keyof Smbios, label: string][] = [
  ['uuid', 'UUID'],
  ['serial', 'Serial number'],
  ['manufacturer', 'Manufacturer'],
  ['product', 'Product'],
  ['version', 'Version'],
  ['family', 'Family'],
  ['sku', 'SKU'],
];

/** Only the UUID loses its spaces, because a licence can depend on the exact texts. */
export function identityOf(typed: Smbios): Smbios {
  return Object.fromEntries(Object.entries({ ...typed, uuid: typed.uuid?.trim() }).filter(([, value]) => value));
}

/** The values of `--smbios` that turn `old` into `wanted`. */
export function smbiosChanges(old: Smbios, wanted: Smbios): string[] {
  return SMBIOS_FIELDS.flatMap(([key]) =>
    (old[key] ?? '') === (wanted[key] ?? '') ? [] : `${key}=${wanted[key] ?? ''}`,
  );
}
