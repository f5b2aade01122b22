// Chooses the criteria by which a name finds its USB device.

import type { UsbEntry } from '../api/types';

export type Match = 'id' | 'serial' | 'port';

/** The texts of the form. An empty one is not a criterion. */
export interface Criteria {
  usbId: string;
  serial: string;
  ports: string;
}

/** A device can have several entries, one for each of its names. They share this key. */
export function socketOf({ node, port }: UsbEntry): string {
  return `${node}=${port}`;
}

/** The port names its node, because the same port of another node usually has an unrelated device. */
export function criteriaOf(entry: UsbEntry, match: Match): Criteria {
  if (match === 'port') return { usbId: '', serial: '', ports: socketOf(entry) };
  return { usbId: entry.usb_id ?? '', serial: (match === 'serial' && entry.serial) || '', ports: '' };
}

/** The loosest match that no other device of the node meets. An id also finds an equal device after a failover. */
export function suggestedMatch(entry: UsbEntry, entries: UsbEntry[]): Match {
  const equal = entries.filter(
    ({ node, port, usb_id }) => node === entry.node && port !== entry.port && usb_id === entry.usb_id,
  );
  if (equal.length === 0) return 'id';
  return entry.serial && equal.every(({ serial }) => serial !== entry.serial) ? 'serial' : 'port';
}
