import { createServer } from 'node:net';
import type { Cluster } from './fixtures/cluster';
import {
  button,
  expectAccessible,
  expectLoaded,
  field,
  goTo,
  link,
  pageHead,
  row,
  signIn,
  submit,
} from './fixtures/page';
import { expect, test } from './fixtures/test';

// The nodes' certificates come from the cluster's own authority.
test.use({ ignoreHTTPSErrors: true });

async function closedCluster(cluster: Cluster): Promise<Cluster> {
  await cluster.createVms({ name: 'web' });
  await cluster.close();
  return cluster;
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer().once('error', () => resolve(false));
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)));
  });
}

// The kernel gives no port of this range to an outgoing connection, so the ports stay free. Each worker has its own range.
async function freeAddresses(amount: number): Promise<string[]> {
  const addresses: string[] = [];
  const first = 9460 + 100 * test.info().parallelIndex;
  for (let port = first; addresses.length < amount; port++) if (await isFree(port)) addresses.push(`127.0.0.1:${port}`);
  return addresses;
}

test('each role is offered only its own actions @sample', async ({ page, newCluster }) => {
  const cluster = await closedCluster(await newCluster(1));
  await page.goto(cluster.url('vms/web/console'));
  await signIn(page, 'holm-login-1.cut');
  await expect(page.getByRole('alert')).toContainText('This login is incomplete.');
  await expectAccessible(page);

  await signIn(page, await cluster.sh('holm access token create ruth --role reader'));
  await expect(page.getByText('Holm simulated guest web')).toBeVisible();
  await expect(page.getByText("Your role can read the console's output, but cannot type.")).toBeVisible();
  await link(page, 'Screen').click();
  await expect(page.getByText('Your role cannot see screens.')).toBeVisible();
  await page.goBack();
  await expect(pageHead(page).getByRole('link')).toHaveText(['VMs']);
  await link(page, 'Disks').click();
  await expect(page.getByText('No second copy')).toBeVisible();
  await expect(link(page, 'Add second copy')).toHaveCount(0);
  await goTo(page, 'Overview');
  await expect(page.getByRole('region', { name: 'Nodes' })).toBeVisible();
  await expect(page.getByRole('region', { name: 'Health' })).toContainText('connections are encrypted');
  await expect(link(page, 'Create VM')).toHaveCount(0);
  await goTo(page, 'Alerts');
  await expect(page.getByText('ask an administrator to add a webhook')).toBeVisible();
  await expect(page.getByRole('main').getByRole('link')).toHaveCount(0);
  await cluster.sh('holm image queue next');
  await goTo(page, 'Images');
  await expect(row(page, 'next')).toBeVisible();
  await expect(row(page, 'debian')).toBeVisible();
  await expect(page.getByRole('main').getByRole('link')).toHaveCount(0);
  await cluster.sh('holm vm create old --image debian --memory 1G --disk 1G && holm vm delete old');
  await goTo(page, 'Trash');
  await expect(row(page, 'old')).toBeVisible();
  await expect(page.getByRole('region', { name: 'Policy' })).toContainText('1 day');
  await expect(page.getByRole('main').getByRole('link')).toHaveText(['n1']);
  await goTo(page, 'Access');
  await expect(page.getByText('No SSH keys')).toBeVisible();
  await expectLoaded(page);
  await expect(page.getByRole('region', { name: 'OpenStack API' })).toHaveCount(0);
  await goTo(page, 'Overview');

  await cluster.sh('holm access token delete ruth');
  await expect(page.getByText('You are signed out')).toBeVisible();

  await cluster.sh('holm project create shop');
  await signIn(page, await cluster.sh('holm access token create ben --role operator --project shop'));
  const sections = page.getByRole('navigation', { name: 'Main' }).getByRole('link');
  await expect(sections).toHaveText([
    'Overview',
    'VMs',
    'Images',
    'Volumes',
    'Networks',
    'Security groups',
    'Flavors',
    'USB devices',
    'Backups',
    'Trash',
    'Operations',
    'Projects',
    'Access',
  ]);
  await link(page, 'Create VM').click();
  await submit(page, 'Create VM');
  await link(page, 'Console').click();
  await expect(page.locator('.xterm-rows')).toContainText('Holm simulated guest vm-1');
  await link(page.getByRole('main'), 'VMs').click();
  await expect(page.getByRole('table').getByRole('link')).toHaveText(['shop/vm-1']);
  await page.getByLabel('Select all matching VMs').check();
  await link(page, 'Delete').click();
  await expect(page.getByRole('dialog')).toContainText('If the trash is on');
  await submit(page, 'Delete vm-1');
  await goTo(page, 'Trash');
  await expect(row(page, 'vm-1')).toContainText('shop');
  await expect(row(page, 'old')).toHaveCount(0);
  await expect(page.getByRole('region', { name: 'Policy' })).toHaveCount(0);
  await link(page, 'Empty trash').click();
  await submit(page, 'Empty trash');
  await expect(page.getByText('The trash is empty')).toBeVisible();

  await button(page, 'Sign out').click();
  await expect(page.getByLabel('Login')).toBeVisible();
  await page.reload();
  await expect(page.getByLabel('Login')).toBeVisible();
});

test('a browser stays signed in through a restart of the daemon', async ({ page, newCluster }) => {
  const cluster = await closedCluster(await newCluster(1));
  await page.goto(cluster.url('vms'));
  await signIn(page, await cluster.sh('holm access token create ruth --role reader'));
  await expect(row(page, 'web')).toBeVisible();
  await cluster.kill('n1');
  const banner = page.getByRole('alert').filter({ hasText: 'This data may be out of date' });
  await expect(banner).toContainText('There is no response from');
  await cluster.up();
  await expect(banner).toBeHidden();
  await page.reload();
  await expect(row(page, 'web')).toBeVisible();
  await expect(button(page, 'Sign out')).toBeVisible();
});

test('an administrator follows a link, gives access and adds a node', async ({ page, newCluster }) => {
  const cluster = await closedCluster(await newCluster(1));
  await page.goto(await cluster.sh('holm ui --link'));
  await goTo(page, 'People');
  expect(page.url()).not.toContain('link=');

  await link(page, 'Create token').click();
  await field(page, 'Name').fill('olga');
  await field(page, 'Role').selectOption('operator');
  await button(page, 'Create token').click();
  const login = await page.getByRole('figure', { name: 'Login' }).getByRole('code').innerText();
  expect(JSON.parse(await cluster.sh(`HOLM_TOKEN=${login} holm whoami -o json`))).toMatchObject({
    name: 'olga',
    role: 'operator',
  });
  await submit(page, 'Done');
  await expect(row(page, 'olga')).toBeVisible();
  await expectAccessible(page);
  await link(page, 'Delete olga').click();
  await submit(page, 'Delete token');
  await expect(link(page, 'Delete olga')).toHaveCount(0);

  await goTo(page, 'Nodes');
  await link(page, 'Add node').click();
  await button(page, 'Create join token').click();
  const join = await page.getByRole('figure', { name: 'Command for the new machine' }).getByRole('code').innerText();
  // Without `--start`, because the test runs the daemon itself and not through systemd.
  const [peer, api] = await freeAddresses(2);
  await cluster.sh(
    `${join.replace(' --start', '')} --name added --data-dir "$PWD/added" --peer-listen ${peer} --api-listen ${api}`,
  );
  cluster.spawn('holmd', [
    'run',
    '--data-dir',
    `${cluster.folder}/added`,
    '--run-dir',
    `${cluster.folder}/run`,
    '--hypervisor',
    'simulated',
  ]);
  await expect(page.getByText('added has joined and is up.')).toBeVisible();
});
