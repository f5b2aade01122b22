// The sources from which the cluster can download an image.

import type { CatalogImage } from '../api/types';

const DISTRIBUTIONS: Record<string, string> = { almalinux: 'AlmaLinux' };

export function catalogLabel({ name, distribution }: CatalogImage): string {
  const title = DISTRIBUTIONS[distribution] ?? distribution.charAt(0).toUpperCase() + distribution.slice(1);
  return `${title} ${name.slice(distribution.length + 1)}`;
}

/** The name of the file in a web address. */
export function fileNameOf(address: string): string {
  return address.replace(/[?#].*/, '').match(/^\w+:\/\/[^/]+\/(?:.*\/)?(.*)$/)?.[1] ?? '';
}

export function addressError(address: string): string | undefined {
  return address === '' || /^https?:\/\/\S+$/i.test(address)
    ? undefined
    : 'Enter an address that begins with `https://` or `http://`.';
}

export function checksumError(checksum: string): string | undefined {
  return /^([0-9a-f]{64})?$/i.test(checksum) ? undefined : 'A SHA-256 checksum has 64 hexadecimal digits.';
}

/** An address can contain a password or a signature, and commands must not show those. */
export function addressArgument(address: string): string {
  return address === '' || /[@?]/.test(address) ? 'URL' : address;
}
