// The files of a node can disagree with the cluster's records.

import { randomUUID } from 'node:crypto';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Snapshot } from '../src/api/types';
import { diskImage } from './fixtures/cluster';
import { command, expectAccessible, field, goTo, link, row, submit } from './fixtures/page';
import { expect, test } from './fixtures/test';

test('orphans are adopted or moved to the trash @sample', async ({ page, newCluster }) => {
  const cluster = await newCluster(1);
  const [kept, doomed] = [randomUUID(), randomUUID()];
  const volumes = join(cluster.storage('n1'), 'volumes');
  mkdirSync(volumes, { recursive: true });
  for (const id of [kept, doomed]) writeFileSync(join(volumes, `${id}.img`), diskImage());

  await page.goto(cluster.url('nodes/n1'));
  await expect(link(page, `Delete ${doomed}`)).toBeVisible();
  await expectAccessible(page);
  await link(page, `Adopt ${kept}`).click();
  await field(page, 'Name').fill('found');
  await expect(command(page)).toHaveText(`holm orphan adopt ${kept} --node n1 --name found`);
  await submit(page, 'Adopt');
  await link(page, `Delete ${doomed}`).click();
  await expect(page.getByRole('dialog')).toContainText('The trash keeps the data for 1 day');
  await submit(page, 'Delete orphan');
  await expect(page.getByRole('region', { name: 'Orphans' })).toHaveCount(0);

  await goTo(page, 'Volumes');
  await expect(row(page, 'found')).toContainText('available');
  await goTo(page, 'Trash');
  await expect(page.getByRole('table')).toContainText('Deleted as an orphan');
});

test('accepted storage reports the disks that it lacks', async ({ page, newCluster }) => {
  const cluster = await newCluster(1);
  await cluster.createVms({ name: 'db' });
  await cluster.sh('holm vm stop db && holm snapshot create db early');
  await cluster.kill('n1');
  rmSync(cluster.storage('n1'), { recursive: true });
  await cluster.up();

  await page.goto(cluster.url('nodes/n1'));
  await link(page, 'Accept storage').click();
  await expect(page.getByRole('dialog')).toContainText('only unmounted, mount it instead');
  await submit(page, 'Accept storage');
  await expect(page.getByText('StorageUnrecognised')).toHaveCount(0);
  await expect(page.getByRole('region', { name: 'Disk differences' })).toContainText('root disk of VM db is missing');

  await expect.poll(async () => (await cluster.items<Snapshot>('/v1/vms/db/snapshots'))[0]?.state).toBe('missing');
  await page.goto(cluster.url('vms/db/snapshots'));
  await expect(row(page, 'early')).toContainText('missing');
  await expect(link(page, 'Restore early')).toHaveCount(0);
  await link(page, 'Delete early').click();
  await submit(page, 'Delete snapshot');
  await expect(page.getByText('No snapshots')).toBeVisible();
});
