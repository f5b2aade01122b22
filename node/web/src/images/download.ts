// Has the cluster download an image, and follows that work.

import { read, write } from '../api/client';
import { asProblem } from '../api/problem';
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

/** Resolves when the download has ended, even if it has failed. The cluster does not need the page to stay open. */
export async function downloadImage(
  project: string,
  body: StartImageDownload,
  onProgress: (download: ImageDownload) => void,
): Promise<ImageDownload> {
  let download = await write('post', '/v1/image-downloads', { project, body });
  while (download.state === 'downloading' || download.state === 'importing') {
    onProgress(download);
    await pause(POLL_MS);
    download = await latest(download);
  }
  return download;
}

async function latest(known: ImageDownload): Promise<ImageDownload> {
  try {
    return await read('/v1/image-downloads/{download}', { path: { download: known.id }, project: known.project });
  } catch (error) {
    if (asProblem(error).isTemporary) return known;
    throw error;
  }
}
