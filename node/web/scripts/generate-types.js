// Writes the TypeScript types of the OpenAPI document to generated/.
// The source is the file that the daemon serves, so this needs no Rust build.

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import openapiTypescript, { astToString } from 'openapi-typescript';

const document = new URL('../../openapi.json', import.meta.url);
const output = new URL('../generated/', import.meta.url);

const types = await openapiTypescript(JSON.parse(readFileSync(document, 'utf8')), { defaultNonNullable: false });

mkdirSync(output, { recursive: true });
writeFileSync(new URL('api.d.ts', output), astToString(types));
