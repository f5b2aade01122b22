// Turns the form for a new VM into a request, and into the commands that have the same effect.

import type { CreateVm, Network } from '../api/types';
import { addressArgument, fileNameOf } from '../images/download';
import { suggestedName } from '../images/upload';
import { type LanDraft, lanOptions } from '../networks/lan';
import { publishedPorts } from '../networks/published-ports';
import { holm } from '../text/command';
import { parseGibibytes, parseMemory } from '../text/sizes';
import { sizeArgument } from '../text/units';
import { isExistingSystem, isIso, type Offers } from './offers';
import { screenObstacle } from './screen-choice';

/** What happens to the VM when its node fails. */
export type Protection = 'pinned' | 'stateless' | 'replicated';

/** These choices begin with a character that no name has. */
export const FROM_URL = '+url';
export const FROM_FILE = '+file';
export const NEW_LAN_NETWORK = '+lan';
export const ANY_CELL = '+any';

/** Empty texts leave the choice to the cluster. */
export interface VmDraft {
  name: string;
  project: string;
  /** The name of an image, a name from the catalogue, `FROM_URL` or `FROM_FILE`. */
  source: string;
  address: string;
  checksum: string;
  file: File | null;
  flavor: string;
  vcpus: string;
  memory: string;
  disk: string;
  password: string;
  keypair: string;
  protection: Protection;
  restart: NonNullable<CreateVm['restart_policy']>;
  /** The name of a network, or `NEW_LAN_NETWORK`. */
  network: string;
  lan: LanDraft;
  ip: string;
  ports: string;
  securityGroups: string[];
  /** The name of a cell or of the top, or `ANY_CELL`. On a top, the user must choose. */
  cell: string;
  node: string;
  userData: string;
  /** Null leaves it to the image. */
  noSeed: boolean | null;
  /** Null leaves it to the image and to the nodes. */
  screen: boolean | null;
  secondIso: string;
  description: string;
}

/** The facts about a draft that depend on the cluster's records. */
export interface Resolved {
  /** The name that the image has, or will have. */
  imageName: string;
  isImageStored: boolean;
  isIso: boolean;
  /** Whether cloud-init gets the password, the key and the user data. */
  hasSeed: boolean;
  hasScreen: boolean;
  /** Why the VM may not get a screen that it wants. */
  screenWarning?: string;
  networkName: string;
  /** Only a private network has published ports, and a LAN with its own DHCP server has no fixed addresses. */
  canPublish: boolean;
  canFixAddress: boolean;
}

/** The first of `stem`, `stem-2` and so on that is not taken. */
function unusedName(stem: string, records: { name: string }[]): string {
  for (let number = 1; ; number += 1) {
    const name = number === 1 ? stem : `${stem.slice(0, 58)}-${number}`;
    if (!records.some((record) => record.name === name)) return name;
  }
}

function namedCell({ cell }: VmDraft): string {
  return cell === ANY_CELL ? '' : cell;
}

export function resolve(draft: VmDraft, { images, catalog, networks, screens }: Offers): Resolved {
  const stored = images.find(({ name }) => name === draft.source);
  const fileName =
    draft.source === FROM_URL
      ? fileNameOf(draft.address)
      : draft.source === FROM_FILE
        ? (draft.file?.name ?? '')
        : undefined;
  const stem = suggestedName(fileName ?? '');
  const newName = fileName === undefined ? undefined : unusedName(/^\d*$/.test(stem) ? `image${stem}` : stem, images);
  const isInstaller = isIso(stored) || /\.iso$/i.test(fileName ?? '');
  const isNewLan = draft.network === NEW_LAN_NETWORK;
  const network: Network | undefined = networks.find(({ name }) => name === (draft.network || 'default'));
  const wantsScreen = isInstaller || stored?.properties?.os_type?.toLowerCase() === 'windows';
  const staysHere = Boolean(isInstaller || draft.node || draft.network || draft.ip || draft.securityGroups.length);
  const obstacle = screenObstacle(screens, { cell: namedCell(draft), node: draft.node, staysHere });
  return {
    imageName: newName ?? catalog.find(({ name }) => name === draft.source)?.image_name ?? draft.source,
    isImageStored: !/^\+|:/.test(draft.source),
    isIso: isInstaller,
    hasSeed: !isInstaller && !(draft.noSeed ?? isExistingSystem(stored)),
    hasScreen: draft.screen ?? (wantsScreen && !obstacle),
    screenWarning: (draft.screen ?? wantsScreen) ? obstacle : undefined,
    networkName: isNewLan ? unusedName('lan', networks) : draft.network,
    canPublish: !isNewLan && network?.kind !== 'bridge',
    canFixAddress: isNewLan ? draft.lan.hasOwnAddresses : !network || Boolean(network.subnet),
  };
}

const PROTECTIONS: Record<Protection, Partial<CreateVm>> = {
  pinned: {},
  stateless: { availability: 'failover', disk_loss: 'recreate' },
  replicated: { copies: 2 },
};

/** The request lacks the password, whose hash takes time. Fields that the form hides are left out. */
export function createRequest(draft: VmDraft, resolved: Resolved): CreateVm {
  const { imageName, isIso, hasSeed, networkName, canPublish, canFixAddress } = resolved;
  const groups = draft.securityGroups.length > 0 ? draft.securityGroups : undefined;
  const ip = (canFixAddress && draft.ip) || undefined;
  const publish = canPublish ? publishedPorts(draft.ports) : [];
  const sizes = {
    vcpus: Number(draft.vcpus),
    memory_mib: parseMemory(draft.memory),
    disk_gib: parseGibibytes(draft.disk),
  };
  return {
    // With the cell in the name, other cells may have a VM of the same name.
    name: draft.name && namedCell(draft) ? `${draft.name}@${draft.cell}` : draft.name,
    ...(isIso ? { iso: imageName } : { image: imageName, no_seed: !hasSeed || undefined }),
    screen: resolved.hasScreen || undefined,
    second_iso: (resolved.hasScreen && draft.secondIso) || undefined,
    keypairs: hasSeed && draft.keypair ? [draft.keypair] : undefined,
    user_data: hasSeed && draft.userData.trim() ? draft.userData : undefined,
    ...(draft.flavor ? { flavor: draft.flavor } : sizes),
    networks:
      networkName || groups || ip ? [{ network: networkName || 'default', security_groups: groups, ip }] : undefined,
    publish: publish.length > 0 ? publish : undefined,
    cell: namedCell(draft) || undefined,
    node: draft.node || undefined,
    description: draft.description || undefined,
    restart_policy: draft.restart,
    ...PROTECTIONS[draft.protection],
  };
}

export function createCommands(draft: VmDraft, resolved: Resolved): string {
  const { project, source } = draft;
  const request = createRequest(draft, resolved);
  const [port] = request.networks ?? [];
  const name = resolved.imageName;
  const imported =
    source === FROM_URL
      ? addressArgument(draft.address)
      : source === FROM_FILE && (draft.file ? `./${draft.file.name}` : 'FILE');
  const create = holm('vm create', [request.name || 'NAME'], {
    image: !request.iso && ((imported ? name : source) || 'IMAGE'),
    iso: request.iso,
    screen: request.screen,
    'second-iso': request.second_iso,
    flavor: request.flavor,
    vcpus: !request.flavor && draft.vcpus,
    memory: !request.flavor && (request.memory_mib ? sizeArgument(request.memory_mib) : 'SIZE'),
    disk: request.disk_gib === undefined ? undefined : `${request.disk_gib}G`,
    'no-seed': request.no_seed,
    password: resolved.hasSeed && draft.password !== '',
    keypair: request.keypairs,
    'user-data': request.user_data && 'FILE',
    availability: request.availability,
    'disk-loss': request.disk_loss,
    copies: request.copies,
    network: resolved.networkName,
    ip: port?.ip,
    publish: request.publish,
    'security-group': draft.securityGroups,
    cell: !draft.name && request.cell,
    node: draft.node,
    description: draft.description,
    restart: draft.restart !== 'on-failure' && draft.restart,
    project,
  });
  return [
    imported && holm('image import', [imported], { name, sha256: source === FROM_URL && draft.checksum, project }),
    draft.network === NEW_LAN_NETWORK &&
      holm('network create', [resolved.networkName], { ...lanOptions(draft.lan), project }),
    create,
  ]
    .filter(Boolean)
    .join('\n');
}

/** The first of `vm-1`, `vm-2` and so on that is not taken. */
export function freeName(taken: string[]): string {
  const names = new Set(taken);
  let number = 1;
  while (names.has(`vm-${number}`)) number += 1;
  return `vm-${number}`;
}
