import { defineConfig } from 'vite';
import { novncNotices } from './scripts/novnc-notices.ts';

/** The node that `npm run dev` forwards API requests to. */
const endpoint = process.env.HOLM_ENDPOINTS?.split(',')[0] ?? '127.0.0.1:7460';
const target = endpoint.includes('://') ? endpoint : `http://${endpoint}`;

export default defineConfig({
  base: '/ui/',
  plugins: [novncNotices()],
  oxc: { jsx: { runtime: 'automatic', importSource: 'preact' } },
  build: {
    // The first releases with `light-dark()`.
    target: ['chrome123', 'firefox120', 'safari17.5'],
    // All of them preload modules themselves.
    modulePreload: { polyfill: false },
    // The content security policy does not allow fonts in `data:` URLs.
    assetsInlineLimit: 0,
    license: { fileName: 'licenses.txt' },
    // noVNC has a top-level `await`, with which the bundler would split the first view into many small files.
    rolldownOptions: { output: { codeSplitting: { groups: [{ name: 'first-view', tags: ['$initial'] }] } } },
  },
  server: {
    // A node refuses requests from the pages of other origins.
    proxy: { '/v1': { target, ws: true, changeOrigin: true, headers: { Origin: target } } },
  },
});
