import { defineConfig } from '@playwright/test';
import base from '../../playwright.config';

export default defineConfig({
  ...base,
  testDir: '.',
  testMatch: '*.lab.ts',
  timeout: 15 * 60_000,
  expect: { timeout: 4 * 60_000 },
});
