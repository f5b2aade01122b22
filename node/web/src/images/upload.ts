// Uploads a file in parts, so that a bad link or a failed node costs little.

import { read, routeUrl, write } from '../api/client';
import { asProblem, Problem } from '../api/problem';
import { pause, randomUuid, send, sendForJson } from '../api/transport';
import type { Image, ImageKind } from '../api/types';
import { markActive, REPORT_INTERVAL_MS } from '../session/activity';

const MIN_PART_BYTES = 256 * 1024;
const MAX_PART_BYTES = 32 * 1024 * 1024;
const PART_LIMIT_MS = 120_000;
const MAX_FAILURES = 30;
/** The node converts and checks a large disk before it responds. */
const IMPORT_LIMIT_MS = 60 * 60_000;

export interface ImageUpload {
  file: File;
  name: string;
  project: string;
  /** The expected digest. Empty if it is not known. */
  sha256: string;
}

/** The node detects the format of a disk, so any kind other than `kernel` will do for one. */
export function kindOf(start: Uint8Array): ImageKind {
  const textAt = (offset: number): string => String.fromCharCode(...start.subarray(offset, offset + 4));
  return textAt(0) === '\x7fELF' || textAt(0x202) === 'HdrS' ? 'kernel' : 'raw-disk';
}

export function suggestedName(fileName: string): string {
  const stem = fileName.replace(/(\.(qcow2|img|raw|vmdk|vdi|vhdx?|ova|iso|tar|gz|xz|zst|bz2|zip))+$/i, '');
  return stem
    .replace(/[^\w.-]+/g, '-')
    .replace(/^[^a-z0-9]+/i, '')
    .slice(0, 63);
}

export async function uploadImage(
  upload: ImageUpload,
  onProgress: (sentBytes: number) => void,
  signal: AbortSignal,
): Promise<Image> {
  const { file, name, project, sha256 } = upload;
  if (file.size === 0)
    throw new Problem('in_page', `${file.name} is empty.`, 'Download the file again, or choose another one.');
  const id = randomUuid();
  // A slow part, or the conversion of the disk, can outlast the session's idle limit.
  const keepActive = setInterval(markActive, REPORT_INTERVAL_MS);
  try {
    const kind = kindOf(new Uint8Array(await file.slice(0, 1024).arrayBuffer()));
    await sendParts(upload, id, onProgress, signal);
    return await write('post', '/v1/images', {
      project,
      query: { name, kind, file_name: file.name, upload: id },
      headers: sha256 ? { 'Holm-Sha256': sha256.toLowerCase() } : {},
      limitMs: IMPORT_LIMIT_MS,
      retryLimitMs: IMPORT_LIMIT_MS,
    });
  } catch (error) {
    // This only frees the space early. The node also removes abandoned uploads.
    void send(routeUrl('delete', '/v1/uploads/{upload}', { path: { upload: id } }), {
      method: 'DELETE',
      headers: { 'Holm-Project': project },
    }).catch(() => undefined);
    throw error;
  } finally {
    clearInterval(keepActive);
  }
}

async function sendParts(
  { file, project }: ImageUpload,
  id: string,
  onProgress: (sentBytes: number) => void,
  signal: AbortSignal,
): Promise<void> {
  const headers = { 'Holm-Project': project, 'Content-Type': 'application/octet-stream' };
  let offset = 0;
  let partBytes = MIN_PART_BYTES;
  let failures = 0;
  while (offset < file.size) {
    try {
      if (failures > 0) offset = await receivedBytes(id, project, signal);
      const started = performance.now();
      // Reading first reports a file that was changed or removed as such, and not as a network failure.
      const body = await file.slice(offset, offset + partBytes).arrayBuffer();
      const request = { method: 'PUT', headers, body, signal, limitMs: PART_LIMIT_MS };
      const url = routeUrl('put', '/v1/uploads/{upload}', { path: { upload: id }, query: { offset } });
      offset = (await sendForJson<{ received_bytes: number }>(url, request)).received_bytes;
      failures = 0;
      // Parts of about a second keep the progress moving on any link.
      const factor = performance.now() - started < 1000 ? 2 : 0.5;
      partBytes = Math.min(MAX_PART_BYTES, Math.max(MIN_PART_BYTES, partBytes * factor));
      onProgress(offset);
    } catch (error) {
      const { isTemporary, code } = asProblem(error);
      // After `holm ui` has switched to another node, that node has none of the earlier parts.
      const isOutOfStep = offset > 0 && (code === 'not_found' || code === 'wrong_state');
      failures += 1;
      if (!(isTemporary || isOutOfStep) || failures > MAX_FAILURES) throw error;
      partBytes = MIN_PART_BYTES;
      await pause(1000, signal);
    }
  }
}

async function receivedBytes(upload: string, project: string, signal: AbortSignal): Promise<number> {
  try {
    return (await read('/v1/uploads/{upload}', { path: { upload }, project, signal })).received_bytes;
  } catch (error) {
    if (asProblem(error).code === 'not_found') return 0;
    throw error;
  }
}
