import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Page, WebSocket } from '@playwright/test';
import { type Cluster, installer } from './fixtures/cluster';
import { Guest } from './fixtures/guest';
import {
  button,
  chooseAction,
  command,
  expectAccessible,
  field,
  link,
  pageHead,
  setHidden,
  submit,
} from './fixtures/page';
import { expect, test } from './fixtures/test';

const SETTING = 'Screen, keyboard and mouse';

async function openScreen(page: Page, cluster: Cluster): Promise<Guest> {
  await cluster.createVms({ name: 'till', screen: true });
  const guest = await Guest.start(cluster, 'till');
  await page.goto(cluster.url('vms/till/screen'));
  await guest.expectPicture(page);
  return guest;
}

/** Playwright has only a US keyboard, so this names the character and the position of each key. */
async function pressGerman(page: Page, chord: Record<string, string>): Promise<void> {
  const browser = await page.context().newCDPSession(page);
  const keys = Object.entries(chord).map(([code, key]) => ({ code, key }));
  for (const key of keys) await browser.send('Input.dispatchKeyEvent', { type: 'rawKeyDown', ...key });
  for (const key of keys.toReversed()) await browser.send('Input.dispatchKeyEvent', { type: 'keyUp', ...key });
}

test('the screen shows exact pixels, and takes German keys and a click @sample', async ({ page, cluster }) => {
  // Browsers trust loopback addresses, so this removes the features that plain HTTP lacks on a LAN.
  await page.addInitScript(() => {
    Object.defineProperty(window, 'isSecureContext', { value: false });
    Reflect.deleteProperty(window, 'VideoDecoder');
    Reflect.deleteProperty(Crypto.prototype, 'subtle');
  });
  const guest = await openScreen(page, cluster);
  const screen = page.getByRole('application');
  await expect(screen).toBeFocused();
  await pressGerman(page, { KeyY: 'z' });
  await pressGerman(page, { ShiftLeft: 'Shift', Semicolon: 'Ö' });
  await pressGerman(page, { AltRight: 'AltGraph', IntlBackslash: '|' });
  await pressGerman(page, { Backquote: 'Dead' });
  await guest.expectKeys('0+28 2+51 64+100 0+53');

  const { width, height } = (await screen.boundingBox()) ?? { width: 0, height: 0 };
  expect(height).toBeLessThan(600);
  await expect(screen).toHaveCSS('cursor', 'default');
  await screen.click({ button: 'right', position: { x: width / 4, y: height / 2 } });
  const click = (): number[] | undefined => guest.reports('tablet').find(([buttons]) => buttons === 2);
  await expect
    .poll(() =>
      click()
        ?.slice(1, 3)
        .map((at) => Math.round((100 * at) / 32767)),
    )
    .toEqual([25, 50]);

  await button(page, 'Ctrl-Alt-Del').click();
  await guest.expectKeys('5+76');
  await page.keyboard.press('Control+Alt+g');
  await expect(screen).not.toBeFocused();
  await guest.expectKeys('');
  await expectAccessible(page);
  expect(await cluster.sh('holmd web-licenses')).toContain('Mozilla Public License Version 2.0');
});

test('pasted text is checked, typed in the layout of the guest, and can be stopped', async ({ page, cluster }) => {
  const guest = await openScreen(page, cluster);
  await button(page, 'Paste text').click();
  await button(page, 'Cancel').click();
  await expect(page.getByRole('application')).toBeFocused();
  await button(page, 'Paste text').click();
  await field(page, 'Text').fill('zzÄ@^é\n');
  await expect(page.getByRole('dialog')).toContainText('cannot type Ä (U+00C4), é (U+00E9)');
  await expect(button(page, 'Type text')).toBeDisabled();
  await expectAccessible(page);
  await field(page, 'Keyboard layout of the guest').selectOption('de');
  await submit(page, 'Type text');
  await guest.expectKeys('0+28 0+28 2+52 64+20 0+53 0+44 0+46 0+8 0+40');

  await button(page, 'Paste text').click();
  await field(page, 'Text').fill('Z'.repeat(5000));
  await submit(page, 'Type text');
  await page.getByRole('button', { name: 'Stop typing' }).click();
  const sent = Number(/\d+/.exec(await page.getByText('Typing stopped after').innerText()));
  await button(page, 'Ctrl-Alt-Del').click();
  await guest.expectKeys(`${'2+28 '.repeat(sent)}5+76`);
});

test('two viewers share the screen, and a hidden one disconnects', async ({ page, context, cluster }) => {
  const sockets: WebSocket[] = [];
  page.on('websocket', (socket) => sockets.push(socket));
  const guest = await openScreen(page, cluster);
  const other = await context.newPage();
  await other.goto(cluster.url('vms/till/screen', 'n2'));
  await guest.expectPicture(other);
  for (const viewer of [page, other]) {
    await viewer.getByRole('application').press('a');
    await guest.expectKeys('0+4');
  }
  await setHidden(page, true);
  await expect.poll(() => sockets.map((socket) => socket.isClosed())).toEqual([true]);
  await guest.stop();
  const rebooted = await Guest.start(cluster, 'till', [1024, 768]);
  await rebooted.expectPicture(other);
  expect(sockets).toHaveLength(1);
  await setHidden(page, false);
  await rebooted.expectPicture(page);
});

test('the full screen returns after a reboot and a migration', async ({ page, cluster }) => {
  let guest = await openScreen(page, cluster);
  const [download] = await Promise.all([page.waitForEvent('download'), button(page, 'Screenshot').click()]);
  const png = readFileSync(await download.path());
  expect([download.suggestedFilename(), png.readUInt32BE(16), png.readUInt32BE(20)]).toEqual(['till.png', 800, 600]);
  await button(page, 'Actual size').click();
  await button(page, 'Full screen').click();
  for (const [line, width] of [
    ['holm vm reboot till', 720],
    ['holm vm migrate till --cold', 1024],
  ] as const) {
    await guest.stop();
    await cluster.sh(line);
    guest = await Guest.start(cluster, 'till', [width, 400]);
    await guest.expectPicture(page);
    await expect(page.getByRole('application')).toHaveCSS('width', `${width}px`);
    await page.keyboard.press('b');
    await guest.expectKeys('0+5');
  }
  await button(page, 'Esc').click();
  await guest.expectKeys('0+41');
  await button(page, 'Leave full screen').click();
  await expect(button(page, 'Full screen')).toBeVisible();
});

test('the viewer reconnects after a live migration', async ({ page, cluster }) => {
  await cluster.createVms({ name: 'till', screen: true });
  await page.goto(cluster.url('vms/till/screen'));
  await expect(page.getByText('connected', { exact: true })).toBeVisible();
  const before = await cluster.vm('till');
  const reopened = page.waitForEvent('websocket');
  // The migration is refused until the node has reported the guest's USB controller.
  await expect(() => cluster.sh('holm vm migrate till')).toPass();
  const after = await cluster.vm('till');
  expect([after.node === before.node, after.observed?.run]).toEqual([false, 1]);
  await reopened;
  await expect(page.getByText('connected', { exact: true })).toBeVisible();
});

test("the top shows the change of a cell's CD, and forms return the keyboard", async ({ page, newCluster }) => {
  const [top, cell] = [await newCluster(1), await newCluster(1)];
  await top.close();
  writeFileSync(join(cell.folder, 'setup.iso'), installer());
  await cell.sh('holm vm create till --iso ./setup.iso --screen --disk 1G --memory 256M');
  await cell.sh(`holm cell join ${await top.sh('holm cell token create')} --name harbour`);
  await page.goto((await top.proxy()).replace('/ui/', '/ui/vms/till/screen'));
  await expect(page.getByRole('application')).toBeFocused();
  await link(page, 'Reboot').click();
  await submit(page, 'Reboot till@harbour');
  await expect.poll(() => cell.vm('till')).toMatchObject({ observed: { run: 2, state: 'running' } });
  const guest = await Guest.start(cell, 'till');
  await guest.expectPicture(page);
  await page.keyboard.press('Enter');
  await guest.expectKeys('0+40');

  await link(page, 'Eject CD 1').click();
  await submit(page, 'Eject CD 1');
  await expect(link(page, 'Insert CD 1')).toBeVisible();
  await expect(page.getByRole('application')).toBeFocused();

  await link(page, 'Insert CD 1').click();
  await link(page, "Choose from the cell's ISOs").click();
  await field(page, 'Image').selectOption('setup');
  await submit(page, 'Insert CD 1');
  await expect(link(page, 'Eject CD 1')).toBeVisible();
});

test('the tab explains why a screen is missing or takes no keys', async ({ page, cluster }) => {
  await cluster.createVms({ name: 'till' });
  await page.goto(cluster.url('vms/till/screen'));
  await link(page, 'Add a screen').click();
  await expect(page.getByRole('dialog')).toContainText('Also adds two CD drives');
  await field(page, SETTING).check();
  await expect(command(page)).toHaveText('holm vm set till --screen true');
  await submit(page, 'Save');
  await expect(page.locator('.empty')).toContainText('at its next start');
  await cluster.sh('holm vm stop till');
  await expect(page.getByText('The screen is off')).toBeVisible();
  await button(page, 'Start').click();
  await expect(page.getByText('This VM is simulated')).toBeVisible();
  await expect(page.getByText('no USB driver')).toBeVisible();
  await expect(button(page, 'Paste text')).toBeDisabled();
  await Guest.start(cluster, 'till');
  await expect(button(page, 'Paste text')).toBeEnabled();
});

test('an ISO gets a screen, and its CDs change without a restart', async ({ page, cluster }) => {
  for (const name of ['setup', 'drivers']) {
    writeFileSync(join(cluster.folder, `${name}.iso`), installer().fill(name, 2 ** 19));
    await cluster.sh(`holm image import ./${name}.iso --name ${name}`);
  }
  await page.goto(cluster.url('vms?do=create'));
  await expect(field(page, SETTING)).not.toBeChecked();
  await field(page, 'Image').selectOption('setup');
  await expect(field(page, 'Memory')).toHaveValue('2G');
  await field(page, 'Memory').fill('1G');
  await field(page, 'Second CD').selectOption('drivers');
  await field(page, 'Disk (GiB)').fill('2');
  await expect(command(page)).toContainText('--iso setup --screen --second-iso drivers');
  await submit(page, 'Create VM');
  await expect(pageHead(page)).toContainText('active');
  const { run } = await cluster.vm('vm-1');
  await link(page, 'Screen').click();

  const drives = page.getByRole('region', { name: 'CD drives' }).getByRole('definition');
  await link(page, 'Eject CD 2').click();
  await submit(page, 'Eject CD 2');
  await link(page, 'Change CD 1').click();
  await expect(field(page, 'Image').getByRole('option')).toHaveCount(3);
  await field(page, 'Image').selectOption('drivers');
  await submit(page, 'Insert CD 1');
  await expect(drives).toHaveText([/^drivers\s*Change/, /^Empty\s*Insert/]);
  await link(page, 'Insert CD 2').click();
  await field(page, 'Image').selectOption('setup');
  await submit(page, 'Insert CD 2');
  await chooseAction(page, 'Eject ISO');
  await submit(page, 'Eject CD 1');
  await expect(drives).toHaveText([/^Empty\s*Insert/, /^setup\s*Change/]);
  expect(await cluster.vm('vm-1')).toMatchObject({ run, run_screen: { pending_cds: [] } });
});
