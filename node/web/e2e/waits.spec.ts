import { button, notices, recordNotices, submit } from './fixtures/page';
import { expect, test } from './fixtures/test';

test('a start shows its progress, and then the result from the daemon @sample', async ({ page, cluster }) => {
  await cluster.createVms({ name: 'web', node: 'n3', off: true });
  await page.goto(cluster.url('vms/web'));
  const shownNotices = await recordNotices(page);
  await button(page, 'Start').click();
  await expect.poll(shownNotices).toContain('web: The VM is ACTIVE');

  await cluster.kill('n3');
  await page.goto(cluster.url('vms/web?do=reboot'));
  await submit(page, 'Reboot web');
  const tray = page.getByRole('region', { name: 'Running operations' });
  await expect(tray).toContainText('Waiting for web');
  await cluster.api('DELETE', '/v1/vms/web');
  await expect(notices(page).locator('.bad')).toContainText('The VM was deleted');
  await expect(tray).toBeHidden();
});

test('a change that needs a restart ends the wait with a warning', async ({ page, cluster }) => {
  await cluster.createVms({ name: 'web', vcpus: 1, memory_mib: 256 });
  await page.goto(cluster.url('vms/web?do=resize'));
  await page.getByRole('dialog').getByLabel('Memory').fill('128M');
  await submit(page, 'Resize');
  await expect(notices(page).locator('.warn').last()).toContainText('web: not in effect yet.');
  await expect(page.getByRole('region', { name: 'Running operations' })).toBeHidden();
});
