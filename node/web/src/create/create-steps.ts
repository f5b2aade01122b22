// Creates a VM, and first the network and the image that it needs.

import { read, write } from '../api/client';
import { Problem } from '../api/problem';
import type { CreateVm } from '../api/types';
import type { Transfer } from '../images/transfer-progress';
import { uploadImage } from '../images/upload';
import { lanRequest } from '../networks/lan';
import { notify } from '../shell/notices';
import { createRequest, FROM_FILE, FROM_URL, NEW_LAN_NETWORK, type Resolved, type VmDraft } from './create-request';
import { isIso } from './offers';
import { hashPassword } from './password';

export interface Listener {
  /** The form now chooses the record that a step has created, so that another attempt does not repeat the step. */
  onDone: (change: Partial<VmDraft>) => void;
  onTransfer: (transfer: Transfer) => void;
  /** Ends an upload. */
  signal: AbortSignal;
}

/** One request, which the cluster completes even if the page is closed. */
async function downloadAndCreate(
  draft: VmDraft,
  name: string,
  vm: CreateVm,
  listener: Listener,
): Promise<string | undefined> {
  const { source, project } = draft;
  const from =
    source === FROM_URL ? { source: draft.address, name, checksum: draft.checksum || undefined } : { source };
  const { id } = await write('post', '/v1/image-downloads', {
    project,
    body: { ...from, vm },
    onProgress: ({ progress }) =>
      listener.onTransfer({
        verb: 'Downloaded',
        doneBytes: progress?.done_bytes ?? 0,
        totalBytes: progress?.total_bytes,
      }),
  });
  const ended = await read('/v1/image-downloads/{download}', { path: { download: id }, project });
  if (ended.result === 'vm_refused') listener.onDone({ source: name });
  if (ended.failure) throw new Problem('in_page', ended.failure);
  const image = ended.created_vms?.length ? `Imported image ${name}, and` : `Downloading image ${name}, and then`;
  notify(`${image} creating ${vm.name}.`, ended.warnings);
  return ended.created_vms?.[0];
}

/** Returns the id of the VM. */
export async function createVm(draft: VmDraft, resolved: Resolved, listener: Listener): Promise<string | undefined> {
  const { project, file } = draft;
  const passwordHash = draft.password && resolved.hasSeed ? await hashPassword(draft.password) : undefined;
  if (draft.network === NEW_LAN_NETWORK) {
    const { name, warnings } = await write('post', '/v1/networks', {
      project,
      body: lanRequest(resolved.networkName, draft.lan),
    });
    notify(`Created network ${name}.`, warnings);
    listener.onDone({ network: name });
  }
  const body = { ...createRequest(draft, resolved), password_hash: passwordHash };
  if (!resolved.isImageStored) {
    if (draft.source !== FROM_FILE || !file) return downloadAndCreate(draft, resolved.imageName, body, listener);
    const show = (doneBytes: number): void => listener.onTransfer({ verb: 'Sent', doneBytes, totalBytes: file.size });
    show(0);
    const { warnings } = await uploadImage(
      { file, name: resolved.imageName, project, sha256: '' },
      show,
      listener.signal,
    );
    notify(`Imported image ${resolved.imageName}.`, warnings);
    listener.onDone({ source: resolved.imageName });
    // The name of the file was only a guess about its content.
    if (isIso(await read('/v1/images/{image}', { path: { image: resolved.imageName }, project })) !== resolved.isIso) {
      throw new Problem(
        'in_page',
        `The file is ${resolved.isIso ? 'a disk image, not an ISO' : 'an ISO, not a disk image'}.`,
        'Check the form, and create the VM again.',
      );
    }
  }
  const created = await write('post', '/v1/vms', { project, body });
  notify(`Creating ${body.name}.`, created.warnings);
  return ('items' in created ? created.items[0] : created)?.id;
}
