import type { Image } from '../api/types';
import { bytes } from '../text/units';

/** The version, if the image is a release archive of Holm. Such an image has the kind of a kernel, but no VM can use it. */
export function releaseOf({ kind, properties }: Image): string | undefined {
  return kind === 'kernel' ? properties?.['holm:release'] : undefined;
}

export function isRelease(image: Image): boolean {
  return releaseOf(image) !== undefined;
}

export function kindLabel(image: Image): string {
  const { kind, disk, properties } = image;
  if (isRelease(image)) return `Holm release ${releaseOf(image)}`;
  if (properties?.['holm:iso']) return 'ISO';
  if (kind === 'kernel') return properties?.['holm:initramfs'] ? 'Initramfs' : 'Kernel';
  return disk ? `Disk of ${bytes(disk.size_bytes)}` : 'Disk';
}
