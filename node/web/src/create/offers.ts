// The records from which the form for a new VM lets the user choose.

import { list, read } from '../api/client';
import type { CatalogImage, Flavor, Image, Network } from '../api/types';
import { listsCells } from '../cells/cell-state';
import { isRelease } from '../images/kinds';
import { may } from '../session/session';
import { type ScreenSupport, screenSupport } from './screen-choice';

export interface Offers {
  /** The preferred image comes first: the newest disk, then ISOs and kernels. */
  images: Image[];
  /** Without the images that the project already has. */
  catalog: CatalogImage[];
  flavors: Flavor[];
  networks: Network[];
  keypairs: string[];
  nodes: string[];
  cells: string[];
  clusterName: string;
  screens: ScreenSupport;
}

/** Holm's own empty disk for VMs that are installed from an ISO. */
const BLANK_IMAGE = 'blank-disk';

export const NO_OFFERS: Offers = {
  images: [],
  catalog: [],
  flavors: [],
  networks: [],
  keypairs: [],
  nodes: [],
  cells: [],
  clusterName: '',
  screens: { nodes: [], cells: [] },
};

export function isIso(image: Image | undefined): boolean {
  return Boolean(image?.properties?.['holm:iso']);
}

/** Whether the image came from the archive of a VM that has its own identity. */
export function isExistingSystem(image: Image | undefined): boolean {
  return image?.properties?.ova_no_seed === 'true' && image.properties['holm:from_vm'] !== 'true';
}

/** A record of the project hides one of `default` with the same name. */
function usable<T extends { name: string; project: string }>(records: T[], project: string): T[] {
  return records.filter(
    (one) => one.project === project || !records.some((other) => other.name === one.name && other.project === project),
  );
}

export async function readOffers(project: string, signal: AbortSignal): Promise<Offers> {
  const [images, catalog, flavors, keypairs, networks, nodes, cells, cluster] = await Promise.all([
    list('/v1/images', { project, signal }),
    may('POST /v1/image-downloads') ? read('/v1/image-catalog', { signal }) : undefined,
    list('/v1/flavors', { project, signal }),
    list('/v1/keypairs', { project, signal }),
    may('GET /v1/networks') ? list('/v1/networks', { project, signal }) : [],
    may('GET /v1/nodes') ? list('/v1/nodes', { signal }) : [],
    listsCells() ? list('/v1/cells', { signal }) : [],
    read('/v1/cluster', { signal }),
  ]);
  const rank = (image: Image): number => (image.kind === 'kernel' ? 2 : Number(isIso(image)));
  return {
    images: usable(images, project)
      .filter(({ name, properties }) => name !== BLANK_IMAGE && !properties?.['holm:initramfs'])
      .filter((image) => !isRelease(image))
      .reverse()
      .sort((a, b) => rank(a) - rank(b)),
    catalog: (catalog?.items ?? []).filter(({ image_name }) => !images.some(({ name }) => name === image_name)),
    flavors,
    networks: usable(networks, project),
    keypairs: [...new Set(keypairs.map(({ name }) => name))],
    nodes: nodes.filter((node) => !node.witness).map(({ name }) => name),
    cells: cells.map(({ name }) => name).sort(),
    clusterName: cluster.name,
    screens: screenSupport(cluster, nodes, cells),
  };
}
