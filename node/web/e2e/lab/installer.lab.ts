// The browser's part of `cargo xtask lab screen-installer`.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, type Locator, test } from '@playwright/test';

const { HOLM_LAB_LINK: link, HOLM_LAB_OUT: out } = process.env;
if (!link || !out) throw new Error('Run this test with `cargo xtask lab screen-installer`.');

/** The distance of the installer's Continue button from the bottom right corner, in the guest's pixels. */
const CONTINUE = { x: 65, y: 26 };
const ROWS_FROM_ENGLISH_TO_FRENCH = 4;

type Picture = { width: number; height: number; whitePixels: number };

function pictureOf(screen: Locator): Promise<Picture> {
  return screen.evaluate((canvas: HTMLCanvasElement): Picture => {
    const { width, height } = canvas;
    const image = width > 0 ? canvas.getContext('2d')?.getImageData(0, 0, width, height) : undefined;
    const pixels = new Uint32Array(image?.data.buffer ?? new ArrayBuffer(0));
    return { width, height, whitePixels: pixels.filter((pixel: number) => pixel === 0xffffffff).length };
  });
}

/** Waits until the installer has finished drawing a list, which is white, and the picture differs from `before`. */
async function nextList(screen: Locator, before?: Picture): Promise<Picture> {
  let picture = await pictureOf(screen);
  let repeats = 0;
  await expect(async (): Promise<void> => {
    const previous = picture;
    picture = await pictureOf(screen);
    repeats = picture.whitePixels === previous.whitePixels ? repeats + 1 : 0;
    expect(picture.whitePixels).toBeGreaterThan((picture.width * picture.height) / 4);
    expect(picture).not.toEqual(before);
    expect(repeats).toBeGreaterThan(2);
  }).toPass({ intervals: [2000], timeout: 4 * 60_000 });
  return picture;
}

test("Debian's installer takes keys and a click", async ({ page }): Promise<void> => {
  const installerLog = (): string => readFileSync(join(out, 'installer.log'), 'utf8');
  await page.goto(link);
  await expect(page.getByRole('link', { name: 'VMs' }).first()).toBeVisible();
  await page.goto(new URL('/ui/vms/till/screen', link).href);
  const screen = page.locator('main canvas');
  const english = await nextList(screen);
  await expect(page.getByRole('button', { name: 'Ctrl-Alt-Del' })).toBeEnabled();
  await page.screenshot({ path: join(out, 'screen.png') });

  await screen.focus();
  for (let row = 0; row < ROWS_FROM_ENGLISH_TO_FRENCH; row++) await page.keyboard.press('ArrowDown');
  const french = await nextList(screen, english);
  await page.keyboard.press('Enter');
  await expect.poll(installerLog).toContain("Set debian-installer/language = 'fr");

  const countries = await nextList(screen, french);
  await page.screenshot({ path: join(out, 'web-countries.png') });
  const confirmation = "Set debian-installer/country = 'FR'";
  expect(installerLog()).not.toContain(confirmation);
  const scale = await screen.evaluate((canvas: HTMLCanvasElement): number => canvas.clientWidth / canvas.width);
  // The installer ignores clicks while it prepares a question.
  await expect(async (): Promise<void> => {
    await screen.click({
      position: { x: (countries.width - CONTINUE.x) * scale, y: (countries.height - CONTINUE.y) * scale },
    });
    await expect.poll(installerLog, { timeout: 60_000 }).toContain(confirmation);
  }).toPass({ timeout: 4 * 60_000 });
});
