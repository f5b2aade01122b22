// Writes FILE.br and FILE.gz beside each file below `dist/`, where they are smaller than the file.
import { readFileSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { brotliCompressSync, gzipSync } from "node:zlib";

for (const name of readdirSync("dist", { recursive: true })) {
  const path = `dist/${name}`;
  if (!statSync(path).isFile()) continue;
  const plain = readFileSync(path);
  for (const [suffix, packed] of [["br", brotliCompressSync(plain)], ["gz", gzipSync(plain, { level: 9 })]]) {
    if (packed.length < plain.length) writeFileSync(`${path}.${suffix}`, packed);
  }
}
