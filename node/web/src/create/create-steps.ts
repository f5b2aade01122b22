// Creates a VM, and first the network and the image that it needs.

import { read, write } from '../api/client';
import { Problem } from '../api/problem';
import { downloadImage } from '../images/download';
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

async function importImage(draft: VmDraft, name: string, { onTransfer, signal }: Listener): Promise<string[]> {
  const { source, project, file } = draft;
  if (source === FROM_FILE && file) {
    const show = (doneBytes: number): void => onTransfer({ verb: 'Sent', doneBytes, totalBytes: file.size });
    show(0);
    return (await uploadImage({ file, name, project, sha256: '' }, show, signal)).warnings ?? [];
  }
  const body =
    source === FROM_URL ? { source: draft.address, name, checksum: draft.checksum || undefined } : { source };
  return downloadImage(project, body, ({ done_bytes, total_bytes }) =>
    onTransfer({ verb: 'Downloaded', doneBytes: done_bytes, totalBytes: total_bytes }),
  );
}

/** Returns the id of the VM. */
export async function createVm(draft: VmDraft, resolved: Resolved, listener: Listener): Promise<string | undefined> {
  const { project } = draft;
  const passwordHash = draft.password && !resolved.isIso ? await hashPassword(draft.password) : undefined;
  if (draft.network === NEW_LAN_NETWORK) {
    const { name, warnings } = await write('post', '/v1/networks', {
      project,
      body: lanRequest(resolved.networkName, draft.lan),
    });
    notify(`Created network ${name}.`, warnings);
    listener.onDone({ network: name });
  }
  if (!resolved.isImageStored) {
    notify(`Imported image ${resolved.imageName}.`, await importImage(draft, resolved.imageName, listener));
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
  const body = { ...createRequest(draft, resolved), password_hash: passwordHash };
  const created = await write('post', '/v1/vms', { project, body });
  notify(`Creating ${draft.name}.`, created.warnings);
  return ('items' in created ? created.items[0] : created)?.id;
}
