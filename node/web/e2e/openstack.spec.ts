import { command, expectAccessible, goTo, link, row, submit } from './fixtures/page';
import { expect, test } from './fixtures/test';

// The nodes' certificates come from the cluster's own authority.
test.use({ ignoreHTTPSErrors: true });

test('an administrator turns the OpenStack API on and off @sample', async ({ page, newCluster }) => {
  const cluster = await newCluster(1);
  await cluster.close();
  // The address of `holm ui` must not become the auth URL.
  await page.goto(await cluster.proxy());
  await goTo(page, 'Access');
  const section = page.getByRole('region', { name: 'OpenStack API' });
  await link(section, 'Turn on').click();
  await expect(command(page)).toHaveText('holm openstack enable');
  await submit(page, 'Turn on');

  const shown = (name: string): Promise<string> => section.getByRole('figure', { name }).getByRole('code').innerText();
  const authUrl = await shown('Auth URL');
  expect(authUrl).toBe(cluster.url().replace('/ui/', '/identity/v3'));
  expect(await cluster.sh(await shown('clouds.yaml'))).toContain(authUrl);
  await goTo(page, 'People');
  await expect(row(page, 'openstack')).toContainText('operator');

  const auth = (identity: object): object => ({ data: { auth: { identity } } });
  const { token: password } = JSON.parse(await cluster.sh('holm access token create deploy --role operator -o json'));
  const user = { name: 'deploy', password, domain: { name: 'Default' } };
  const login = await page.request.post(`${authUrl}/auth/tokens`, auth({ methods: ['password'], password: { user } }));
  await expect(login).toBeOK();
  const created = await page.request.post(
    `${authUrl}/users/${(await login.json()).token.user.id}/application_credentials`,
    {
      headers: { 'X-Auth-Token': login.headers()['x-subject-token'] ?? '' },
      data: { application_credential: { name: 'terraform' } },
    },
  );
  await expect(created).toBeOK();
  await expect(page.getByText('application credential of deploy')).toBeVisible();
  await expectAccessible(page);

  await goTo(page, 'Access');
  await link(section, 'Turn off').click();
  await submit(page, 'Turn off');
  await expect(section).toContainText('cannot use this cluster');
  await expect(section.getByRole('figure')).toHaveCount(0);
});
