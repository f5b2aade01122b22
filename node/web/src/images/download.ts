// Has the node download an image, and follows that work.

import { read, write } from '../api/client';
import { asProblem, Problem } from '../api/problem';
import { pause } from '../api/transport';
import type { CatalogImage, ImageDownload, StartImageDownload } from '../api/types';

const POLL_MS = 1000;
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

/** Resolves when the image exists. Returns the warnings of its import. */
export async function downloadImage(
  project: string,
  body: StartImageDownload,
  onProgress: (download: ImageDownload) => void,
): Promise<string[]> {
  let download = await write('post', '/v1/image-downloads', { project, body });
  while (download.state === 'downloading' || download.state === 'importing') {
    onProgress(download);
    await pause(POLL_MS);
    download = await latest(download);
  }
  if (download.state === 'failed') throw new Problem('in_page', download.failure ?? 'The download failed.');
  return download.warnings;
}

async function latest(known: ImageDownload): Promise<ImageDownload> {
  try {
    const { items } = await read('/v1/image-downloads', { project: known.project });
    const found = items.find(({ id }) => id === known.id);
    if (found) return found;
  } catch (error) {
    if (asProblem(error).isTemporary) return known;
    throw error;
  }
  throw new Problem('in_page', `The download of ${known.name} was cancelled, or its node has restarted.`, 'Try again.');
}
