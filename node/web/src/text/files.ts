// Reads text files as editors save them, and gives files to the user.

import { Problem } from '../api/problem';
import { bytes } from './units';

function encodingOf([first, second]: Uint8Array): string {
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return 'utf-16le';
  return (first === 0xfe && second === 0xff) || first === 0 ? 'utf-16be' : 'utf-8';
}

/** Accepts UTF-8 and UTF-16. The result has no byte order mark, and its lines end with `\n`. */
export async function readText(file: File, maxBytes: number): Promise<string> {
  if (file.size > maxBytes) {
    throw new Problem('in_page', `${file.name} is larger than ${bytes(maxBytes)}.`, 'Choose another file.');
  }
  const content = new Uint8Array(await file.arrayBuffer());
  try {
    return new TextDecoder(encodingOf(content), { fatal: true }).decode(content).replace(/\r\n?/g, '\n');
  } catch {
    throw new Problem('in_page', `${file.name} is not UTF-8 text.`, 'Save the file as UTF-8.');
  }
}

export function saveFile(name: string, content: Blob): void {
  const href = URL.createObjectURL(content);
  Object.assign(document.createElement('a'), { href, download: name }).click();
  // The browser reads the content after the click has returned.
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}

export const PEM_BYTES_MAX = 64 * 1024;

/** The API takes an empty certificate as the wish to remove the stored one, so an empty file is refused. */
export async function readPem(file: File | undefined): Promise<string | undefined> {
  const text = file && (await readText(file, PEM_BYTES_MAX));
  if (text?.trim() === '') throw new Problem('in_page', `The file ${file?.name} is empty.`, 'Choose a PEM file.');
  return text;
}
