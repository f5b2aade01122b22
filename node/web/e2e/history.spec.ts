import { expectAccessible, row } from './fixtures/page';
import { expect, test } from './fixtures/test';

test('the history names its gaps in an older cell and while the cell is away @sample', async ({ page, newCluster }) => {
  const [top, cell] = await Promise.all([newCluster(1), newCluster(1)]);
  await top.close();
  await cell.sh(`holm cell join ${await top.sh('holm cell token create')} --name kiel`);
  await top.sh('holm vm create till@kiel --image debian --memory 1G --disk 1G && holm vm stop till@kiel');
  const { id } = await cell.vm('till');
  await page.goto(await top.proxy());
  await expect(page.getByRole('heading', { name: 'Fleet' })).toBeVisible();
  const { origin } = new URL(page.url());

  await page.route('**/api/v1/vms/*/history', (route) =>
    route.fulfill({ status: 404, json: { code: 'no_such_route' } }),
  );
  await page.goto(`${origin}/ui/in/kiel/vms/${id}/history`);
  await expect(page.getByText('The release in this cell shows')).toBeVisible();
  await expect(row(page, 'VM till was created')).toBeVisible();

  await cell.kill('n1');
  await page.goto(`${origin}/ui/vms/${id}/history`);
  await expect(page.getByText('only the changes of status that the top has seen')).toBeVisible();
  await expect(row(page, 'Unknown').first()).toBeVisible();
  await expectAccessible(page);
});
