import type { Operation, Vm } from '../src/api/types';
import type { Cluster } from './fixtures/cluster';
import { button, field, link, submit } from './fixtures/page';
import { expect, test } from './fixtures/test';

/** Returns the id of the backup. */
async function backUpTill(cluster: Cluster, options: string): Promise<string> {
  await cluster.sh(`mkdir nas && holm backup repository create nas "$PWD/nas"
    holm vm create till --image debian --memory 1G --disk 1G ${options}
    holm snapshot schedule till --every 1d --keep 3 && holm backup create till`);
  return cluster.sh('holm backup list --vm till -o name');
}

async function untilRestored(cluster: Cluster, count: number): Promise<void> {
  const states = async (): Promise<string[]> => {
    const operations = await cluster.items<Operation>('/v1/operations');
    return operations.filter(({ kind }) => kind === 'restore').map(({ state }) => state);
  };
  await expect.poll(states).toEqual(Array(count).fill('succeeded'));
}

/** The record without the values that differ between any two VMs: ids, times and counters. */
function comparable(vm: Vm): unknown {
  const differs = /(^|_)(id|at|since|revision|epoch|observed|decision)$/;
  return JSON.parse(JSON.stringify(vm, (key, value) => (differs.test(key) ? undefined : value)));
}

test('a VM runs again although the tab is closed while its disks are replaced', async ({ page, newCluster }) => {
  const cluster = await newCluster(1);
  await backUpTill(cluster, '');
  await page.goto(cluster.url('backups'));
  await link(page, 'Show backups of till').click();
  await page.getByRole('link', { name: /^Restore the backup of/ }).click();
  await field(page, 'Restore as').selectOption('replace');
  const sent = page.waitForResponse((response) => response.request().method() === 'POST');
  await button(page, 'Replace disks').click();
  expect((await sent).status()).toBe(202);
  await page.close();
  await untilRestored(cluster, 1);
  expect((await cluster.vm('till')).status).toBe('ACTIVE');
});

test('the page, the CLI and REST restore equal VMs', { tag: '@sample' }, async ({ page, newCluster }) => {
  const cluster = await newCluster(1);
  const backup = await backUpTill(cluster, '--protect --tag shop --publish 8080:80');
  const clients = [
    async (): Promise<unknown> => {
      await page.goto(cluster.url('backups'));
      await link(page, 'Show backups of till').click();
      await page.getByRole('link', { name: /^Restore the backup of/ }).click();
      return submit(page, 'Restore');
    },
    (): Promise<unknown> => cluster.sh(`holm backup restore ${backup} --no-wait`),
    (): Promise<unknown> => cluster.api('POST', '/v1/restores', { backup }),
  ];
  const vms: unknown[] = [];
  for (const restore of clients) {
    await cluster.sh('holm vm set till --unprotect && holm vm delete till --purge');
    await restore();
    await untilRestored(cluster, vms.length + 1);
    vms.push(comparable(await cluster.vm('till')));
  }
  expect(vms[0]).toMatchObject({ status: 'ACTIVE', protected: true, tags: ['shop'], snapshot_schedule: { keep: 3 } });
  expect(vms.slice(1)).toEqual([vms[0], vms[0]]);
});
