import { defineConfig } from '@playwright/test';
import base from '../../playwright.config';

export default defineConfig({
  ...base,
  testDir: '.',
  testMatch: '*.bench.ts',
  outputDir: '../../.test-results',
  reporter: 'dot',
  timeout: 30 * 60_000,
  use: { ...base.use, actionTimeout: 15 * 60_000 },
  expect: { timeout: 15 * 60_000 },
});
