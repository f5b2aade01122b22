import type { Page } from '@playwright/test';
import type { Cluster } from './fixtures/cluster';
import { button, expectAccessible, field, link, signIn, submit } from './fixtures/page';
import { expect, test } from './fixtures/test';

// The nodes' certificates come from the cluster's own authority.
test.use({ ignoreHTTPSErrors: true });

/** Longer than the interval at which the page polls, so the test fails if polling counts as activity. */
const IDLE_S = 6;

/** Signs in at the console of a new VM, and returns the login. */
async function openConsole(page: Page, cluster: Cluster): Promise<string> {
  await cluster.createVms({ name: 'web' });
  await cluster.close();
  const login = await cluster.sh('holm access token create ben@example.com --role operator');
  await page.goto(cluster.url('vms/web/console'));
  await signIn(page, login);
  await expect(page.locator('.xterm-rows')).toContainText('Holm simulated guest web');
  return login;
}

test('typing in a console keeps a session', async ({ page, newCluster }) => {
  const cluster = await newCluster(1);
  await openConsole(page, cluster);
  const text = 'typed for longer than the limit';
  await page.locator('.xterm').click();
  await cluster.sh(`holm access sessions set --idle ${IDLE_S}s`);
  await page.keyboard.type(text, { delay: ((IDLE_S + 2) * 1000) / text.length });
  await expect(page.locator('.xterm-rows')).toContainText(text);
});

test('an idle page with a console is signed out @sample', async ({ page, newCluster }) => {
  const cluster = await newCluster(1);
  const login = await openConsole(page, cluster);
  const terminal = page.locator('.xterm-rows');
  const secret = await page.evaluate(() => localStorage.getItem('holm.session') ?? '');

  await cluster.sh(`holm access sessions set --idle ${IDLE_S}s`);
  const reason = page.getByText(`after ${IDLE_S} seconds without activity`);
  await expect(reason).toBeVisible({ timeout: 30_000 });
  await expect(terminal).toHaveCount(0);

  // The node has ended the session, so its secrets stay useless, even without a limit.
  await cluster.sh('holm access sessions set --idle off');
  await page.evaluate((value) => localStorage.setItem('holm.session', value), secret);
  await page.reload();
  await expect(reason).toBeVisible();
  await signIn(page, login);
  await expect(terminal).toContainText('Holm simulated guest web');
});

test('an administrator signs in from a password manager, and sets the limits', async ({ page, newCluster }) => {
  const cluster = await newCluster(1);
  await cluster.close();
  const login = await cluster.sh('holm access token create ada --role administrator');
  const token: string = JSON.parse(Buffer.from(login.replace('holm-login-1.', ''), 'base64url').toString()).t;
  expect(token).toMatch(/^holm_/);
  await page.goto(cluster.url('sign-on'));
  await page.locator('[autocomplete=username]').fill('ada');
  // Some password managers send no event.
  await page.locator('[autocomplete=current-password]').evaluate((input: HTMLInputElement, value: string) => {
    input.value = value;
  }, token);
  await button(page, 'Sign in').click();

  await link(page, 'Edit limits').click();
  await field(page, 'Idle limit').fill('15 min');
  await field(page, 'Total limit').fill('8h');
  await expectAccessible(page);
  await submit(page, 'Save');
  await expect(page.getByRole('region', { name: 'Sessions' })).toContainText('15 minutes');
  expect(await cluster.sh('holm access sessions show')).toMatch(/Idle limit\W+15 minutes\nTotal limit\W+8 hours/);

  await expect(cluster.sh('holm access sessions set --idle 1ms')).rejects.toThrow(/invalid value '1ms' for '--idle/);
  const limits = await cluster.sh('holm access sessions set --total 5s -o json');
  expect(JSON.parse(limits)).toEqual({ idle_s: 900, total_s: 5 });
  await expect(page.getByText('total limit of 5 seconds')).toBeVisible({ timeout: 30_000 });
});
