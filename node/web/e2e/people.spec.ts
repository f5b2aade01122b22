import type { Locator, Page } from '@playwright/test';
import type { Cluster } from './fixtures/cluster';
import { button, command, expectAccessible, field, goTo, link, notices, submit } from './fixtures/page';
import { expect, test } from './fixtures/test';

const BEN = 'ben+shop@example.com';

async function openPeople(page: Page, cluster: Cluster): Promise<void> {
  await page.goto(await cluster.proxy());
  await goTo(page, 'People');
}

/** Names also appear as creators, so this finds a row by its button. */
function rowWith(page: Page, action: string): Locator {
  return page.getByRole('row').filter({ has: link(page, action) });
}

test('removing a person needs a decision about the tokens that they created @sample', async ({ page, newCluster }) => {
  const cluster = await newCluster(1);
  await cluster.close();
  await openPeople(page, cluster);
  await link(page, 'Create token').click();
  await field(page, 'Name').fill(BEN);
  await field(page, 'Role').selectOption('administrator');
  await button(page, 'Create token').click();
  await expect(page.getByRole('figure', { name: 'Short secret' }).getByRole('code')).toHaveText(/^holm_\S+$/);
  const login = await page.getByRole('figure', { name: 'Login' }).getByRole('code').innerText();
  await submit(page, 'Done');

  await cluster.sh(`HOLM_TOKEN=${login} holm access token create robot --role support`);
  await expect(rowWith(page, 'Delete robot').getByRole('cell')).toContainText(['support', BEN, 'None recorded']);
  await expect(rowWith(page, `Delete ${BEN}`).locator('time')).toBeVisible();

  await link(page, 'Remove a person').click();
  await field(page, 'Name').fill(BEN);
  await button(page, `Remove ${BEN}`).click();
  await expect(page.getByRole('dialog').getByRole('alert')).toContainText('no owner: robot');
  await field(page, 'Tokens that they created and that have no owner').selectOption('keep');
  await submit(page, `Remove ${BEN}`);
  await expect(notices(page)).toContainText(`Removed ${BEN}`);
  await expect(rowWith(page, 'Delete robot')).toContainText('Service');
  await expect(link(page, `Delete ${BEN}`)).toHaveCount(0);
  await expect(cluster.sh(`HOLM_TOKEN=${login} holm whoami`)).rejects.toThrow();
  await expect(rowWith(page, `Readmit ${BEN}`)).toContainText('removed');
  await expectAccessible(page);

  await link(page, `Readmit ${BEN}`).click();
  await submit(page, `Readmit ${BEN}`);
  await cluster.sh(`holm access token create ${BEN} --role reader`);
  await expect(link(page, `Readmit ${BEN}`)).toHaveCount(0);
});

test('a removal ends the tokens of their owner, and names the access that remains', async ({ page, newCluster }) => {
  const cluster = await newCluster(1);
  await cluster.close();
  await cluster.sh('for name in robot tom; do holm access token create $name --role reader; done');
  await openPeople(page, cluster);
  const tom = 'tom@shops.example';
  await link(page, 'Add a person').click();
  await field(page, 'Name').fill(tom);
  await field(page, 'Display name').fill('توم حداد');
  await submit(page, 'Save');
  const person = rowWith(page, `Edit ${tom}`);
  await expect(person.locator('bdi')).toHaveText('توم حداد');

  await link(page, 'Create token').click();
  await field(page, 'Name').fill('laptop');
  await field(page, 'Owner').selectOption(tom);
  await button(page, 'Create token').click();
  await submit(page, 'Done');
  for (const [owner, owned] of [
    [tom, 'laptop, robot'],
    ['/service', 'laptop'],
  ] as const) {
    await link(page, 'Owner of robot').click();
    await field(page, 'Owner').selectOption(owner);
    await submit(page, 'Save');
    await expect(person.getByRole('cell').nth(3)).toHaveText(owned);
  }
  await expect(rowWith(page, 'Delete laptop')).toContainText(tom);
  await expect(rowWith(page, 'Delete robot')).not.toContainText(tom);

  await link(page, `Remove ${tom}`).click();
  await submit(page, `Remove ${tom}`);
  const notice = notices(page).locator('.bad', { hasText: `${tom} probably still has access` });
  await expect(notice).toContainText(/holm access token delete tom.*ended the token laptop/);
  await expect(notices(page)).not.toContainText('Removed');
});

test('editing a group keeps its limits', async ({ page, newCluster }) => {
  const [top, cell] = [await newCluster(1), await newCluster(1)];
  await top.close();
  await cell.sh(`holm cell join ${await top.sh('holm cell token create')} --name berlin`);
  await openPeople(page, top);
  const [name, cells] = ['/shops/Help Desk', 'shop in (berlin,kiel), !test'];
  await link(page, 'Add group').click();
  await field(page, 'Name').fill(name);
  await field(page, 'Project').selectOption('default');
  await field(page, 'Only cells with these labels').fill('shop=');
  await button(page, 'Save').click();
  await expect(page.getByRole('dialog').getByRole('alert')).toContainText('shop=');
  await field(page, 'Only cells with these labels').fill(cells);
  await expectAccessible(page);
  await submit(page, 'Save');

  await link(page, `Edit group ${name}`).click();
  await field(page, 'Role').selectOption('support');
  await expect(command(page)).toContainText('--role support');
  const line = await command(page).innerText();
  await submit(page, 'Save');
  const shown = rowWith(page, `Edit group ${name}`).getByRole('cell');
  await expect(shown).toContainText(['support', 'default', cells]);

  await expect(shown.first()).toContainText('no cell');

  await link(page, `Delete group ${name}`).click();
  await submit(page, 'Delete group');
  await expect(shown).toHaveCount(0);
  await top.sh(line);
  await expect(shown).toContainText(['support', 'default', cells]);
});
