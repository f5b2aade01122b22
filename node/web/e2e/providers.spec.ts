// Debian's identity providers and nginx. CI installs them only for `.ci/run full`, so no test here is a sample.

import type { Page } from '@playwright/test';
import type { Cluster } from './fixtures/cluster';
import { glewlwyd } from './fixtures/glewlwyd';
import { lemonldap } from './fixtures/lemonldap';
import { type PackagedProvider, skipWithout, test } from './fixtures/nginx';
import { button, link, row, signIn } from './fixtures/page';
import { expect } from './fixtures/test';

// The browser does not have the company's authority.
test.use({ ignoreHTTPSErrors: true });

const PERSON = 'rtyler@badwolf.org';
const WRONG_SECRET = 'the identity provider refused the client id or the client secret';

/** Runs `holm access sso try`, and returns its output or its error. */
async function trial(page: Page, cluster: Cluster, provider: PackagedProvider, settings: string): Promise<string> {
  const running = cluster.start(`exec holm access sso try --no-browser ${settings}`);
  const result = running.then(({ stdout, stderr }) => stdout + stderr, String);
  let printed = '';
  running.child.stderr?.on('data', (chunk: string) => (printed += chunk));
  await expect.poll(() => printed).toMatch(/^http\S+\n/m);
  await page.goto(/^http\S+/m.exec(printed)?.[0] ?? '');
  await provider.authenticate(page);
  await expect(page.getByText('The trial has ended')).toBeVisible();
  await page.context().clearCookies();
  return result;
}

/** The addresses in the audit log from which `actor` made requests. Only a direct request has a port. */
async function addressesOf(cluster: Cluster, actor: string): Promise<string[]> {
  const records: { from: string }[] = JSON.parse(await cluster.sh(`holm access audit --actor ${actor} -o json`));
  return [...new Set(records.map((record) => record.from))].sort();
}

for (const provider of [glewlwyd, lemonldap]) {
  test(`a person signs in with ${provider.name} behind nginx @full`, async ({ page, company, serve }) => {
    skipWithout(provider.name, provider.requiredFile);
    const { cluster, origin } = company;
    const issuer = await provider.start(company, serve);
    const settings = `${issuer} --groups-separator '${provider.separator}' --client-id holm --client-secret-file`;
    await cluster.sh(`
      echo '${provider.secret}' >secret.txt
      echo wrong >wrong.txt
      holm access group set earthlings --role operator`);

    const claims = await trial(page, cluster, provider, `${settings} secret.txt`);
    expect(claims).toContain(`email = "${PERSON}"`);
    expect(claims).toMatch(/^Groups with rights: +earthlings\nRights: +operator$/m);
    expect(await trial(page, cluster, provider, `${settings} wrong.txt`)).toContain(WRONG_SECRET);
    await expect(cluster.sh(`holm access sso set ${settings} wrong.txt`)).rejects.toThrow(WRONG_SECRET);
    expect(await cluster.sh(`holm access sso set ${settings} secret.txt 2>&1`)).toMatch(/^single sign-on is set up/);

    const login = await company.login();
    await page.goto(login.url);
    await provider.authenticate(page);
    expect(await login.result).toContain(`as ${PERSON} (operator)`);
    await expect(page.getByText('You are signed in to Holm')).toBeVisible();
    await page.context().clearCookies();

    await page.goto(`${origin}/ui/vms`);
    await button(page, 'Sign in with single sign-on').click();
    await provider.authenticate(page);
    await expect(row(page, 'till')).toBeVisible();
    await expect(page.locator('body')).toContainText(/rtyler@badwolf.org\s*operator/);

    const terminal = cluster.start(`HOME="$PWD/laptop" exec holm --endpoint ${origin} vm console till`);
    let shown = '';
    terminal.child.stdout?.on('data', (chunk: string) => (shown += chunk));
    terminal.child.stdin?.write('typed on the laptop');
    await expect.poll(() => shown).toContain('typed on the laptop');
    terminal.child.stdin?.end('\x1d');
    await terminal;
    expect(await addressesOf(cluster, PERSON)).toEqual(['127.0.0.1']);
  });
}

test('live events, consoles and the addresses of clients pass through nginx @full', async ({ page, company }) => {
  const { cluster, origin } = company;
  const login = await cluster.sh('holm access token create anna --role operator');
  await page.goto(`${origin}/ui/vms`);
  await signIn(page, login);
  await expect(row(page, 'till')).toBeVisible();
  await expect(page.getByText('Live', { exact: true })).toBeVisible();
  await cluster.sh('holm vm create scale --image debian --memory 1G');
  await link(page, 'scale').click();

  await link(page, 'Console').click();
  await expect(page.locator('.xterm-rows')).toContainText('Holm simulated guest scale');
  await page.keyboard.type('typed in the page');
  await expect.poll(() => cluster.sh('holm vm log scale')).toContain('typed in the page');

  // A client cannot choose the address that is recorded.
  const { token } = JSON.parse(await cluster.sh('holm access token create ben --role operator -o json'));
  await cluster.sh(`
    curl --fail --silent --show-error --noproxy localhost --cacert ca.pem --ipv4 --interface 127.0.0.9 \
      -H 'X-Forwarded-For: 127.0.0.77' -H 'Authorization: Bearer ${token}' -X POST ${origin}/v1/sessions`);
  expect(await addressesOf(cluster, 'anna')).toEqual(['127.0.0.1']);
  expect(await addressesOf(cluster, 'ben')).toEqual(['127.0.0.9']);
});
