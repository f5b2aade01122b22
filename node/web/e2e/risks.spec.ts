import { command, expectAccessible, field, link, pageHead, row, submit } from './fixtures/page';
import { expect, test } from './fixtures/test';

test('an accepted risk lapses when the VM gets a volume @sample', async ({ page, cluster }) => {
  await cluster.createVms({ name: 'web' });
  await page.goto(cluster.url(''));
  const status = row(page, 'web').locator('.badge');
  await expect(row(page, 'web')).toContainText('down, loses all');
  await expect(status).toHaveText('at risk');
  await expect(pageHead(page)).toContainText('1 VM at risk');
  await expect(pageHead(page)).not.toContainText('no problems');

  await link(page, 'Review web').click();
  await expect(page.getByRole('dialog')).toContainText('the VM has no backup');
  await field(page, 'Reason').fill('disposable');
  await expect(command(page)).toHaveText('holm risk accept web --loss node,disk,site --reason disposable');
  await expectAccessible(page);
  await submit(page, 'Accept');
  await expect(status).toHaveText('accepted');

  await cluster.sh('holm volume create data --size 1G');
  await cluster.sh('holm vm attach web data');
  await expect(status).toHaveText('worse than accepted');
  await link(page, 'Review web').click();
  await expect(page.getByRole('dialog')).toContainText('disposable');
  await field(page, 'Revoke the acceptance').check();
  await submit(page, 'Revoke');
  await expect(status).toHaveText('at risk');
});
