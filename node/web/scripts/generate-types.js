// Writes the OpenAPI document and its TypeScript types to generated/.
// The source is the golden file that the daemon's tests keep equal to the real API, so this needs no Rust build.

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import openapiTypescript, { astToString } from 'openapi-typescript';

const golden = new URL(
  '../../tests/snapshots/openapi__the_openapi_document_matches_its_golden_file.snap',
  import.meta.url,
);
const output = new URL('../generated/', import.meta.url);

const snapshot = readFileSync(golden, 'utf8');
const json = snapshot.slice(snapshot.indexOf('\n{') + 1);
const types = await openapiTypescript(JSON.parse(json), { defaultNonNullable: false });

mkdirSync(output, { recursive: true });
writeFileSync(new URL('openapi.json', output), json);
writeFileSync(new URL('api.d.ts', output), astToString(types));
