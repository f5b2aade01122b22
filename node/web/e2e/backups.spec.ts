import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Download, Page } from '@playwright/test';
import type { Cluster } from './fixtures/cluster';
import {
  button,
  chooseAction,
  chooseFromMenu,
  command,
  expectAccessible,
  expectLoaded,
  field,
  goTo,
  link,
  MARKUP,
  notices,
  pageHead,
  recordNotices,
  row,
  screenshot,
  signIn,
  submit,
} from './fixtures/page';
import { expect, test } from './fixtures/test';

test.use({ ignoreHTTPSErrors: true });

async function downloaded(page: Page, begin: () => Promise<void>): Promise<string> {
  const [download]: [Download, unknown] = await Promise.all([page.waitForEvent('download'), begin()]);
  return readFileSync(await download.path(), 'utf8');
}

/** Imports the image `shop`, which is an ext4 file system with one file in `/etc`. */
async function importShop(cluster: Cluster): Promise<void> {
  mkdirSync(join(cluster.folder, 'root/etc'), { recursive: true });
  writeFileSync(join(cluster.folder, 'root/etc', MARKUP), 'prices of Monday');
  await cluster.sh('PATH=$PATH:/usr/sbin:/sbin mkfs.ext4 -q -d root shop.raw 4M && holm image import shop.raw');
}

async function untilIdle(cluster: Cluster): Promise<void> {
  await expect.poll(() => cluster.sh('holm operation list --state running -o name')).toBe('');
}

test('a VM is backed up on a schedule, deleted and restored, also at another site', async ({ page, newCluster }) => {
  const cluster = await newCluster(1);
  await importShop(cluster);
  await cluster.createVms({ name: 'till', image: 'shop', description: MARKUP });
  const share = join(cluster.folder, 'nas');
  mkdirSync(share);
  await page.goto(cluster.url('backups'));
  await link(page, 'Add repository').click();
  await field(page, 'Directory').fill(share);
  await expectAccessible(page);
  await button(page, 'Add repository').click();
  const questions: string[] = [];
  page.once('dialog', (dialog) => questions.push(dialog.message()) && dialog.dismiss());
  await button(page, 'Done').click();
  expect(questions).toEqual([expect.stringContaining('You have not saved or printed the passphrase')]);
  const sheet = await downloaded(page, () => button(page, 'Save as a file').click());
  const passphrase = /Passphrase: ([\w-]{35})\n/.exec(sheet)?.[1] ?? '';
  await expectAccessible(page);

  await button(page, 'I have stored this sheet').click();
  await expect(page.getByRole('dialog')).toContainText('You have confirmed this sheet');
  await expect(page.getByText('Repository backups needs attention')).toHaveCount(0);
  await link(page, 'Next: schedule backups').click();
  await field(page, 'Daily at').fill('3:30');
  await field(page, 'Drill every').fill('off');
  await expect(command(page)).toContainText(
    'holm backup schedule create daily --repository backups --at 03:30 --time-zone UTC --keep-daily 14 --keep-monthly 6 --no-drills',
  );
  await expectAccessible(page);
  await submit(page, 'Create schedule');
  await expect(row(page, 'till')).toContainText(/(now|ago)daily/);
  await untilIdle(cluster);
  await expectAccessible(page);
  await screenshot(page, 'backups');
  // The sheet's own command works with the sheet's passphrase.
  await cluster.sh(`HOLM_BACKUP_PASSPHRASE=${passphrase} ${/^holm backup recover.*/m.exec(sheet)?.[0]}`);

  await link(page, 'Show backups of till').click();
  const latest = page.getByRole('table', { name: 'Backups' }).getByRole('row').nth(1);
  await chooseFromMenu(latest, 'Get single files');
  await button(page, 'etc/').click();
  expect(await downloaded(page, () => button(page, MARKUP).click())).toBe('prices of Monday');
  await expect(page.getByRole('dialog').locator('img')).toHaveCount(0);
  await expectAccessible(page);
  await submit(page, 'Done');
  const shownNotices = await recordNotices(page);
  await chooseFromMenu(latest, 'Test with a drill');
  await submit(page, 'Start drill');
  await expect.poll(shownNotices).toContain('started it without a network');

  await cluster.sh('holm vm delete till');
  await goTo(page, 'Trash');
  await link(page, 'Restore till').click();
  await submit(page, 'Restore');
  await goTo(page, 'Backups');
  await expect(row(page, 'till')).toContainText(/(now|ago)daily/);
  await link(page, 'till').click();
  await expect(pageHead(page)).toContainText('active');

  await chooseAction(page, 'Delete');
  await field(page, 'Skip the trash').check();
  await submit(page, 'Delete till');
  await goTo(page, 'Backups');
  await expect(row(page, 'till')).toContainText('deleted');
  await link(page, 'Show backups of till').click();
  await page.getByRole('link', { name: /^Restore the backup of/ }).click();
  await expectAccessible(page);
  await submit(page, 'Restore');
  await expect(pageHead(page)).toContainText(MARKUP);
  await expect(pageHead(page)).toContainText('active');

  const other = await newCluster(1);
  await page.goto(other.url('backups?do=add-repository'));
  await field(page, 'Directory').fill(share);
  await field(page, 'It already holds backups').check();
  await field(page, 'Passphrase').fill(passphrase);
  await submit(page, 'Add repository');
  await link(page, 'Show backups of till').click();
  await page.getByRole('link', { name: /^Restore the backup of/ }).click();
  await submit(page, 'Restore');
  await expect(notices(page)).toContainText('was imported from the backup');
  await expect(pageHead(page)).toContainText('active');

  await page.goto(other.url('backups'));
  await chooseFromMenu(row(page, 'backups'), 'Take over');
  await submit(page, 'Take over backups');
  await expect(link(page, 'Schedule daily backups')).toBeVisible();
  await chooseFromMenu(row(page, 'backups'), 'Edit');
  await field(page, 'Bytes per second').fill('2M');
  await field(page, 'Test a passphrase').fill('not the passphrase');
  await button(page, 'Save').click();
  await expect(page.getByRole('dialog').getByRole('alert')).toContainText('passphrase');
  await field(page, 'Test a passphrase').fill(passphrase);
  await submit(page, 'Save');
  expect(await other.api('GET', '/v1/backup-repositories/backups')).toMatchObject({ bandwidth_bytes_per_s: 2 ** 21 });
});

test('a lost sheet is replaced, and a deleted backup is brought back @sample', async ({
  page,
  context,
  newCluster,
}) => {
  const cluster = await newCluster(1);
  await cluster.createVms({ name: 'till' });
  const share = join(cluster.folder, 'nas');
  mkdirSync(share);
  const closedTab = await context.newPage();
  await closedTab.goto(cluster.url('backups?do=add-repository'));
  await field(closedTab, 'Directory').fill(share);
  await button(closedTab, 'Add repository').click();
  await expect(button(closedTab, 'Save as a file')).toBeVisible();
  await closedTab.close();
  await cluster.sh('holm backup create --all');

  await page.goto(cluster.url('backups'));
  const warning = page.locator('.callout', { hasText: 'Repository backups needs attention' });
  await link(warning, 'New recovery sheet').click();
  await button(page, 'Issue sheet').click();
  const sheet = await downloaded(page, () => button(page, 'Save as a file').click());
  const passphrase = /Passphrase: ([\w-]{35})\n/.exec(sheet)?.[1] ?? '';
  await submit(page, 'Done');
  await link(warning, 'Confirm recovery sheet').click();
  await field(page, 'Passphrase').fill(passphrase);
  await submit(page, 'Confirm sheet');
  await expect(warning).toBeHidden();
  // The new sheet opens a backup from before it was issued.
  await cluster.sh(`HOLM_BACKUP_PASSPHRASE=${passphrase} ${/^holm backup recover.*/m.exec(sheet)?.[0]}`);

  const shownNotices = await recordNotices(page);
  await chooseFromMenu(row(page, 'backups'), 'Test from all nodes');
  await submit(page, 'Test backups');
  await expect.poll(shownNotices).toContain('Every node can use repository backups');
  await chooseFromMenu(row(page, 'backups'), 'Edit');
  await field(page, 'Grace period').fill('10 d');
  await submit(page, 'Save');

  await link(page, 'Show backups of till').click();
  await chooseFromMenu(row(page, 'complete'), 'Delete');
  await expect(page.getByRole('dialog')).toContainText('You can bring it back for 10 days');
  await field(page, 'Even if it is the newest intact backup of this VM').check();
  await submit(page, 'Delete backup');
  await link(page, 'Expired and deleted').click();
  await expect(row(page, 'deleted')).toContainText('till');
  await page.goto(cluster.url('backups'));
  await link(page, 'Expired and deleted').click();
  await expectAccessible(page);
  await page.getByRole('link', { name: /^Bring back the backup of \w+\/till/ }).click();
  await submit(page, 'Bring back');
  await goTo(page, 'Backups');
  await link(page, 'Show backups of till').click();
  await expect(row(page, 'complete')).toContainText('Until it is deleted');
});

test("a project's operator backs up and restores, and a reader only looks @sample", async ({ page, newCluster }) => {
  const cluster = await newCluster(1);
  await cluster.createVms({ name: 'office' });
  await cluster.close();
  await cluster.sh(`mkdir nas && holm backup repository create nas "$PWD/nas" && holm backup create office
    holm project create shop && holm quota set VMS=5 --project shop
    holm vm create till --image debian --memory 1G --disk 1G --project shop`);
  await page.goto(cluster.url('backups'));
  await signIn(page, await cluster.sh('holm access token create ben --role operator --project shop'));
  await expect(page.getByRole('main').getByRole('link')).toHaveText(['Restore all lost VMs', 'till']);
  await link(page, 'till').click();
  await link(page.getByRole('region', { name: 'Backups' }), 'Back up now').click();
  await submit(page, 'Back up till');
  await page.getByRole('link', { name: /^Restore the backup of/ }).click();
  await field(page, 'Restore as').selectOption('replace');
  await expect(command(page)).toHaveText(
    /^holm vm stop till --project shop\sholm backup restore nas:\w+ --name till --replace-disk --project shop$/,
  );
  await cluster.sh('holm vm set till --protect --project shop');
  await button(page, 'Replace disks').click();
  await expect(page.getByRole('dialog').getByRole('alert')).toContainText('protected');
  expect(JSON.parse(await cluster.sh('holm vm show till --project shop -o json')).power).toBe('on');
  await cluster.sh('holm vm set till --unprotect --project shop');
  await submit(page, 'Replace disks');
  await expect(pageHead(page)).toContainText('active');
  await goTo(page, 'Trash');
  await expect(row(page, 'till')).toContainText('Replaced by a restore');
  await goTo(page, 'Projects');
  await expect(page.getByRole('row')).toHaveText([/Name/, /^shop1 of 5/]);
  await page.goto(cluster.url('vms?do=create'));
  await expect(field(page, 'Image')).toContainText('Debian 13');
  await expect(field(page, 'Image')).not.toContainText('URL');
  await expect(field(page, 'Network')).not.toContainText('LAN');
  const secret = await page.evaluate(() => localStorage.getItem('holm.session') ?? '');
  const data = { source: cluster.url(), name: 'own' };
  const refused = await page.request.post(new URL('/v1/image-downloads', cluster.url()).href, {
    data,
    headers: { 'Holm-Session': secret, 'Holm-Project': 'shop', Origin: new URL(cluster.url()).origin },
  });
  expect(await refused.text()).toContain('a download from an address requires the role administrator');

  await page.goto(cluster.url('backups'));
  await button(page, 'Sign out').click();
  await signIn(page, await cluster.sh('holm access token create ruth --role reader'));
  await expect(row(page, 'nas')).toBeVisible();
  await link(page, 'Show backups of office').click();
  await expect(page.getByRole('table', { name: 'Backups' })).toContainText('complete');
  await expectAccessible(page);
  for (const path of [
    'vms/office/backups',
    'vms/office/network',
    'backups',
    'nodes',
    'nodes/n1',
    'projects',
    'flavors',
    'cells',
    'cells/rollouts',
  ]) {
    await page.goto(cluster.url(path));
    await expectLoaded(page);
    await expect(page.locator('main a[href*="do="], main .menu, main [role=alert]'), path).toHaveCount(0);
  }
});
