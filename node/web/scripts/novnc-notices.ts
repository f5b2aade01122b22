// Vite copies one licence file per package. That of noVNC only refers to other files, so this plugin adds those.

import { appendFileSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import type { Plugin } from 'vite';

function read(file: string): string {
  return readFileSync(join(createRequire(import.meta.url).resolve('@novnc/novnc'), '../..', file), 'utf8');
}

export function novncNotices(): Plugin {
  return {
    name: 'novnc-notices',
    writeBundle({ dir = 'dist' }): void {
      const { version } = JSON.parse(read('package.json'));
      const des = read('core/crypto/des.js');
      const notices: Record<string, string> = {
        source: `Holm includes noVNC unmodified. Its source is at https://github.com/novnc/noVNC/tree/v${version}\n`,
        authors: read('AUTHORS'),
        'MPL-2.0': read('docs/LICENSE.MPL-2.0'),
        pako: read('vendor/pako/LICENSE'),
        DES: `${des.slice(0, des.indexOf('*/'))}*/\n`,
      };
      for (const [title, text] of Object.entries(notices))
        appendFileSync(join(dir, 'licenses.txt'), `\n## @novnc/novnc: ${title}\n\n${text}`);
    },
  };
}
