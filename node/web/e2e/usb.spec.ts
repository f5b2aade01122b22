import { mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Locator, Page } from '@playwright/test';
import { command, expectAccessible, field, goTo, link, MARKUP, row, submit } from './fixtures/page';
import { expect, test } from './fixtures/test';

const PRINTER = { idVendor: '04b8', idProduct: '0e15', product: MARKUP, serial: '`A1`' };

/** Adds a device to a folder that a simulated host reads in place of `/sys`. Returns the link that lists it. */
function plug(sysfs: string, port: number, files: Record<string, string>): string {
  const device = join(sysfs, `devices/0000:00:14.0/usb1/1-${port}`);
  const list = join(sysfs, 'bus/usb/devices');
  for (const folder of [device, list]) mkdirSync(folder, { recursive: true });
  for (const [name, text] of Object.entries({ speed: '12', ...files })) writeFileSync(join(device, name), text);
  symlinkSync(device, join(list, `1-${port}`));
  return join(list, `1-${port}`);
}

function plugged(page: Page, port: number): Locator {
  return page.getByRole('table', { name: 'Devices of the nodes' }).locator(row(page, `0000:00:14.0/${port}`));
}

test('a USB device is named, assigned and freed @sample', async ({ page, newCluster }, testInfo) => {
  const sysfs = testInfo.outputPath('sys');
  const printer = plug(sysfs, 2, PRINTER);
  plug(sysfs, 3, { idVendor: '05e3', idProduct: '0608', bDeviceClass: '09' });
  const cluster = await newCluster(1, { HOLMD_USB_SYSFS: sysfs });
  await cluster.createVms({ name: 'till', screen: true });
  await page.goto(cluster.url('usb'));
  await expect(plugged(page, 2)).toContainText(MARKUP);
  await expect(plugged(page, 2)).toContainText('`A1`');
  await expect(plugged(page, 3)).toContainText('it is a hub');

  await plugged(page, 2).getByRole('link').click();
  await field(page, 'Name').fill('printer');
  await field(page, 'Match by').selectOption('serial');
  await expect(command(page)).toHaveText("holm usb create printer --id 04b8:0e15 --serial '`A1`'");
  await submit(page, 'Save');
  await link(page, 'Assign printer').click();
  await field(page, 'VM').selectOption('till');
  await submit(page, 'Assign');
  await expect(plugged(page, 2)).toContainText('attached simulated');
  await expectAccessible(page);

  await link(plugged(page, 2), 'till').click();
  await expect(row(page, 'printer')).toContainText('attached simulated');
  rmSync(printer);
  await expect(row(page, 'printer')).toContainText('is not plugged into node n1');
  await link(page, 'Remove printer').click();
  await submit(page, 'Remove printer from till');

  await goTo(page, 'USB devices');
  await link(page, 'Delete printer').click();
  await submit(page, 'Delete USB device');
  await expect(row(page, 'printer')).toHaveCount(0);
});

test("the top manages the devices and the identity of a cell's VM", async ({ page, newCluster }, testInfo) => {
  const sysfs = testInfo.outputPath('sys');
  plug(sysfs, 2, PRINTER);
  const [top, cell] = [await newCluster(1), await newCluster(1, { HOLMD_USB_SYSFS: sysfs })];
  await top.close();
  await cell.sh(`holm cell join ${await top.sh('holm cell token create')} --name harbour`);
  await cell.sh('holm usb create printer --id 04b8:0001');
  await top.sh('holm vm create till --image debian --memory 1G --disk 1G --cell harbour');
  await page.goto((await top.proxy()).replace('/ui/', '/ui/vms/till/hardware'));
  await link(page, 'Set identity').click();
  await field(page, 'Manufacturer').fill('Dell, Inc.');
  await expect(command(page)).toHaveText("holm vm set till@harbour --smbios 'manufacturer=Dell, Inc.'");
  await submit(page, 'Save');
  const identity = page.getByRole('region', { name: 'SMBIOS identity' });
  await expect(identity).toContainText('Dell, Inc.');
  await link(page, 'Clear identity').click();
  await submit(page, 'Clear identity');
  await expect(identity).toContainText('has the default identity');

  await link(page, 'Add USB device').click();
  await field(page, 'Device').selectOption('printer');
  await submit(page, 'Add');
  await expect(row(page, 'printer')).toContainText('restart needed');
  await goTo(page, 'USB devices');
  await link(page, 'Replace printer').click();
  await field(page, 'Copy from').selectOption('n1=0000:00:14.0/2');
  await expect(command(page)).toHaveText('holm --in-cell harbour usb create printer --id 04b8:0e15 --replace');
  await submit(page, 'Save');
  await expect(plugged(page, 2)).toContainText('till');
  await link(page, 'Unassign printer').click();
  await submit(page, 'Remove printer from till@harbour');
  await expect(plugged(page, 2)).toContainText('unused');
});

test('the limits of a VM are set and removed', async ({ page, newCluster }) => {
  const cluster = await newCluster(1);
  await cluster.createVms({ name: 'till' });
  await page.goto(cluster.url('vms/till/hardware'));
  await link(page, 'Set limits').click();
  await field(page, 'Disk bandwidth').fill('50M');
  await field(page, 'Disk operations per second').fill('500');
  await field(page, 'Allow nested virtualisation').uncheck();
  await expect(command(page)).toHaveText('holm vm set till --disk-bandwidth 50M --disk-iops 500 --nested off');
  await submit(page, 'Save');
  const limits = page.getByRole('region', { name: 'Limits' }).getByRole('definition');
  await expect(limits).toHaveText(['50 MiB/s', '500 per second', 'Off']);

  await link(page, 'Set limits').click();
  await field(page, 'Disk bandwidth').fill('');
  await expect(command(page)).toHaveText('holm vm set till --disk-bandwidth none');
  await submit(page, 'Save');
  await expect(limits).toHaveText(['No limit', '500 per second', 'Off']);
});
