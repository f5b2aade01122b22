import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import type { Image, Network } from '../src/api/types';
import { diskImage, installer } from './fixtures/cluster';
import {
  button,
  chooseAction,
  command,
  expectAccessible,
  field,
  goTo,
  link,
  pageHead,
  row,
  submit,
} from './fixtures/page';
import { expect, test } from './fixtures/test';
import { SLOW_PATH, withWebServer } from './fixtures/web-server';

const PASSWORD = 'correct "horse" ö';

test('one form puts a VM on the LAN with an address, a password and user data @sample', async ({ page, cluster }) => {
  const sent: string[] = [];
  page.on('request', (request) => sent.push(request.postData() ?? ''));
  await page.goto(cluster.url('vms?do=create'));
  await field(page, 'Name').fill('till');
  await field(page, 'Memory').fill('2048');
  await field(page, 'Console password').fill(PASSWORD);
  await field(page, 'Network').selectOption({ label: 'Connect to your LAN…' });
  await field(page, 'Interface').fill('shop0');
  await field(page, 'Let Holm assign the addresses').check();
  await field(page, 'Subnet of the LAN').fill('198.51.100.0/24');
  await field(page, 'Addresses for VMs').fill('198.51.100.100 - 198.51.100.150');
  await field(page, 'Fixed address').fill('192.0.2.9');
  await page.getByText('More settings').click();
  const saved = Buffer.from('\ufeff#cloud-config\r\npackages: [htop]\r\n', 'utf16le');
  await page.getByLabel('Load from a file').setInputFiles({ name: 'setup.yaml', mimeType: 'text/yaml', buffer: saved });
  await expect(field(page, 'User data')).toHaveValue('#cloud-config\npackages: [htop]\n');
  await expect(command(page)).toHaveText(
    `holm network create lan --device shop0 --subnet 198.51.100.0/24 --range 198.51.100.100-198.51.100.150
    holm vm create till --image debian --vcpus 1 --memory 2G --password --user-data FILE --network lan --ip 192.0.2.9`,
  );
  await expectAccessible(page);

  // The second attempt uses the network that the first has created.
  await button(page, 'Create VM').click();
  await expect(page.getByRole('dialog').getByRole('alert')).toContainText('192.0.2.9');
  await field(page, 'Fixed address').fill('198.51.100.120');
  await submit(page, 'Create VM');
  await expect(page.getByRole('region', { name: 'Machine' })).toContainText('198.51.100.120 on lan');
  expect((await cluster.items<Network>('/v1/networks')).map(({ name }) => name).sort()).toEqual(['default', 'lan']);

  await expect(pageHead(page)).toContainText('active');
  // Only a backup shows these settings. Each of its parts has one byte for its kind and four for its length.
  let parts = await (await page.request.get(new URL('/v1/vms/till/backup?format=6', page.url()).href)).body();
  const content = (): string => parts.subarray(5, 5 + parts.readUInt32BE(1)).toString();
  while (!content().startsWith('{"vm":')) parts = parts.subarray(5 + parts.readUInt32BE(1));
  const { vm } = JSON.parse(content()).vm;
  expect(vm).toMatchObject({ memory_mib: 2048, user_data: '#cloud-config\npackages: [htop]\n' });
  const salt = vm.password_hash.split('$').slice(2, 4).join('$');
  expect(execFileSync('openssl', ['passwd', '-6', '-salt', salt, PASSWORD]).toString().trim()).toBe(vm.password_hash);
  expect(sent.filter((body) => body.includes('horse'))).toEqual([]);
});

test('ports are published at creation and later', async ({ page, cluster }) => {
  await page.goto(cluster.url('vms?do=create'));
  await field(page, 'Published ports').fill('8080 : 80, 5353:53/UDP');
  await submit(page, 'Create VM');
  await link(page, 'Network').click();
  await expect(row(page, '53')).toContainText('127.0.0.1:5353');
  await link(page, 'Publish port').click();
  await field(page, 'Ports').fill('8443');
  await submit(page, 'Publish');
  await link(page, 'Close 8080:80').click();
  await expectAccessible(page);
  await submit(page, 'Close port');
  expect((await cluster.vm('vm-1')).ports?.[0]?.publish?.sort()).toEqual(['5353:53/udp', '8443:8443']);
});

test('an ISO is uploaded, booted without a screen, and ejected', async ({ page, cluster }) => {
  await page.goto(cluster.url('vms?do=create'));
  await field(page, 'Image').selectOption({ label: 'Upload an image or ISO…' });
  await field(page, 'File').setInputFiles({
    name: 'Setup DVD.iso',
    mimeType: 'application/octet-stream',
    buffer: installer(),
  });
  await expect(field(page, 'Console password')).toHaveCount(0);
  await expect(field(page, 'Screen, keyboard and mouse')).toBeChecked();
  await field(page, 'Screen, keyboard and mouse').uncheck();
  await field(page, 'Disk (GiB)').fill('2G');
  await submit(page, 'Create VM');
  await expect(page.getByText('This VM boots from the ISO Setup-DVD')).toBeVisible();
  await expect(pageHead(page)).toContainText('active');
  await chooseAction(page, 'Eject ISO');
  await submit(page, 'Eject ISO');
  await expect(page.getByText('This VM boots from the ISO')).toBeHidden();
});

test('the node downloads images from the catalogue and from a URL, and verifies them', async ({ page, newCluster }) => {
  const disk = diskImage(2);
  const published = (folder: string, name: string, content: Buffer): Record<string, Buffer | string> => ({
    [`/debian/${folder}/latest/${name}`]: content,
    [`/debian/${folder}/latest/SHA512SUMS`]: `${createHash('sha512').update(disk).digest('hex')}  ${name}\n`,
  });
  const files = {
    ...published('trixie', 'debian-13-genericcloud-amd64.qcow2', disk),
    ...published('bookworm', 'debian-12-genericcloud-amd64.qcow2', diskImage(3)),
    '/own/till.img?signature=secret': diskImage(4),
  };
  await withWebServer(files, async (server) => {
    const cluster = await newCluster(1, { HOLM_IMAGE_MIRROR: server, no_proxy: '*' });
    await page.goto(cluster.url('vms?do=create'));
    await field(page, 'Image').selectOption({ label: 'Debian 12' });
    await button(page, 'Create VM').click();
    await expect(page.getByRole('dialog').getByRole('alert')).toContainText(/SHA-512 of the file.*was not imported/);
    await field(page, 'Image').selectOption({ label: 'Debian 13' });
    await submit(page, 'Create VM');
    await expect(page.getByRole('region', { name: 'Machine' })).toContainText('debian-13');

    await goTo(page, 'Images');
    await link(page, 'Dismiss debian-12').click();
    await submit(page, 'Dismiss download');
    for (const [file, result] of [
      ['gone', 'the server does not have this file'],
      ['till', 'Disk of 4 MiB'],
    ] as const) {
      await link(page, 'Download image').click();
      await field(page, 'Source').selectOption('url');
      await field(page, 'URL').fill(`${server.replace('//', '//anna:secret@')}/own/${file}.img?signature=secret`);
      await expect(command(page)).toHaveText(`holm image import URL --name ${file}`);
      await submit(page, 'Download image');
      await expect(page.getByRole('row').filter({ hasText: result })).toContainText(file);
    }
    expect(JSON.stringify(await cluster.items('/v1/image-downloads'))).not.toMatch(/anna|secret/);
    await expectAccessible(page);
    expect((await cluster.items<Image>('/v1/images')).map(({ name }) => name).sort()).toEqual([
      'debian',
      'debian-13',
      'till',
    ]);

    const start = (name: string): Promise<{ id: string }> =>
      cluster.api('POST', '/v1/image-downloads', { name, source: `${server}${SLOW_PATH}` });
    for (const name of ['a', 'b', 'c', 'd']) await start(name);
    // The running download would not verify this checksum.
    const checked = { name: 'a', source: `${server}${SLOW_PATH}`, checksum: '0'.repeat(64) };
    await expect(cluster.api('POST', '/v1/image-downloads', checked)).rejects.toThrow('name_taken');
    await page.reload();
    await link(page, 'Cancel a').click();
    await submit(page, 'Cancel download');
    await expect(link(page, 'Cancel a')).toHaveCount(0);
    // A cancelled download counts until its connection has closed.
    const { id } = await start('e');
    await expect.poll(() => cluster.api('GET', `/v1/operations/${id}`)).toMatchObject({ progress: { step: 'queued' } });
  });
});
