import { expect, test } from 'vitest';
import { readText } from './files';

const read = (content: Buffer) => readText(new File([new Uint8Array(content)], 'site.yaml'), 100);

test('files as editors save them give the same text', async () => {
  const windows = '\ufeffname: Köln\r\n';
  const utf16 = Buffer.from(windows, 'utf16le');
  for (const content of [
    Buffer.from(windows),
    utf16,
    utf16.subarray(2),
    Buffer.from(utf16).swap16(),
    Buffer.from('name: Köln\r'),
  ]) {
    expect(await read(content)).toBe('name: Köln\n');
  }
});

test('other encodings and large files are refused with the cause', async () => {
  await expect(read(Buffer.from('Köln', 'latin1'))).rejects.toThrow('site.yaml is not UTF-8 text.');
  await expect(read(Buffer.alloc(101))).rejects.toThrow('site.yaml is larger than 100 B.');
});
