import type { Page } from '@playwright/test';
import { button, expectAccessible, signIn } from './fixtures/page';
import { type Company, test } from './fixtures/sso';
import { expect } from './fixtures/test';

// The browser does not have the company's authority.
test.use({ ignoreHTTPSErrors: true });

const SSO = 'Sign in with single sign-on';

async function enterAccount(page: Page, account: string): Promise<void> {
  await page.getByLabel('Account').fill(account);
  await button(page, 'Continue').click();
}

async function signInAs(page: Page, account: string): Promise<void> {
  await button(page, SSO).click();
  await enterAccount(page, account);
}

async function expectSignedIn(page: Page, account: string): Promise<void> {
  await expect(button(page, 'Sign out')).toBeVisible();
  await expect(page.locator('body')).toContainText(`${account}@example.com`);
}

async function loginAs(page: Page, company: Company, account: string, words?: string): Promise<string> {
  const { url, result } = await company.login(words);
  await page.goto(url);
  await enterAccount(page, account);
  // The command can end before the browser has shown its response.
  await expect(page.getByText(/You are signed in to Holm|The sign-in to Holm failed/)).toBeVisible();
  return result;
}

/** Signs in at the provider, and returns the address to which Holm then sends the browser, without opening it. */
async function returnAddress({ request }: Page, url: string, account: string): Promise<string> {
  let response = await request.post((await request.get(url)).url(), { form: { account }, maxRedirects: 0 });
  const next = (): string => {
    expect(response.headers().location, response.url()).toBeDefined();
    return new URL(response.headers().location ?? '', response.url()).href;
  };
  while (!response.url().includes('/v1/sso/callback')) response = await request.get(next(), { maxRedirects: 0 });
  return next();
}

test('a person signs in and out, on the page and with `holm login` @sample', async ({ page, company }) => {
  await page.goto(`${company.origin}/ui/images`);
  await expect(button(page, SSO)).toBeVisible();
  await expectAccessible(page);
  await signInAs(page, 'ben');
  await expectSignedIn(page, 'ben');
  await expect(page).toHaveURL(`${company.origin}/ui/images`);

  const headers = { 'Holm-Session': await page.evaluate(() => localStorage.getItem('holm.session') ?? '') };
  const cookies = await page.context().cookies();
  const status = async (): Promise<number> =>
    (await page.request.get(`${company.origin}/v1/whoami`, { headers })).status();
  expect(await status()).toBe(200);
  await button(page, 'Sign out').click();
  await expect(button(page, SSO)).toBeVisible();
  await page.context().addCookies(cookies);
  expect(await status()).toBe(401);

  expect(await loginAs(page, company, 'ben')).toContain('as ben@example.com (support)');
  await expect(page.getByText('You are signed in to Holm')).toBeVisible();
  expect(await company.holm(`--endpoint ${company.origin} image list -o name`)).toBe('debian');
  await company.cluster.sh('cp -a laptop copy');
  expect(await company.holm('logout')).toContain('Its sign-in has ended');
  await company.cluster.sh('cp -a copy/. laptop');
  await expect(company.holm('whoami')).rejects.toThrow(`to sign in again, run \`holm login ${company.origin}`);
});

test('the next person at a shared computer must authenticate at the provider', async ({ page, company }) => {
  company.provider.keepsSessions = true;
  expect(await loginAs(page, company, 'ben')).toContain('as ben@example.com');
  const renewal = await company.login('--sso');
  await page.goto(renewal.url);
  expect(await renewal.result).toContain('as ben@example.com');
  await company.holm('logout');
  expect(await loginAs(page, company, 'ada')).toContain('as ada@example.com');

  await page.goto(`${company.origin}/ui/`);
  await button(page, SSO).click();
  await expectSignedIn(page, 'ada');
  await button(page, 'Sign out').click();
  await signInAs(page, 'eve');
  await expect(page.getByText('none of your groups has access')).toBeVisible();
  await signInAs(page, 'ben');
  await expectSignedIn(page, 'ben');

  await company.cluster.sh('holm access sessions set --idle 3s');
  await expect(page.getByText('without activity')).toBeVisible();
  await button(page, SSO).click();
  await expect(page.getByLabel('Account')).toBeVisible();
});

test('`holm login` works without a local browser, and remembers the authority', async ({ page, company }) => {
  await expect(company.login(company.origin)).rejects.toThrow(/--ca-certificate FILE/);
  const { url, paste, result } = await company.login();
  paste('http://127.0.0.1/?code=old&state=old');
  paste(await returnAddress(page, url, 'ada'));
  expect(await result).toContain('as ada@example.com (administrator)');

  expect(await loginAs(page, company, 'ben', '--sso')).toContain('as ben@example.com');
  expect(await company.holm('context list -o name')).toBe('work');

  await company.cluster.kill('n1');
  await expect(company.holm('logout')).rejects.toThrow('the end of its sign-in is not confirmed');
  expect(await company.holm('context list -o name')).toBe('');
});

test('unmapped and unknown people are refused', async ({ page, company }) => {
  await page.goto(`${company.origin}/ui/`);
  await signInAs(page, 'eve');
  await expect(page.getByText('none of your groups has access')).toBeVisible();
  await signInAs(page, 'stranger');
  await expect(page.getByText('access_denied')).toBeVisible();
  expect(await loginAs(page, company, 'eve')).toContain('none of your groups has access');
  await expect(page.getByText('The sign-in to Holm failed')).toBeVisible();
  expect(await company.holm('context list -o name')).toBe('');
});

test('a code works once, and only for its own sign-in', async ({ page, company }) => {
  const begin = async (): Promise<{ url: string; attempt: string }> =>
    (await page.request.post(`${company.origin}/v1/sso/begin`, { data: {} })).json();
  const [first, second] = [await begin(), await begin()];
  const address = await returnAddress(page, first.url, 'ben');
  const query = new URLSearchParams(address.split('#sso=')[1]);
  const finish = async (attempt: string): Promise<string> => {
    const data = { attempt, response: String(query) };
    const response = await page.request.post(`${company.origin}/v1/sso/finish`, { data });
    return `${response.status()} ${(await response.json()).detail}`;
  };

  await page.goto(address);
  await expect(page.getByText('began in another tab')).toBeVisible();
  expect(await finish(second.attempt)).toMatch(/^401 .*wrong state/);
  expect(await finish(first.attempt)).toMatch(/^201 /);
  expect(await finish(first.attempt)).toMatch(/^401 .*already used/);
  query.set('state', new URL(second.url).searchParams.get('state') ?? '');
  expect(await finish(second.attempt)).toMatch(/^401 .*refused the code/);
});

test('a rotated signing key works at once', async ({ page, company }) => {
  expect(await loginAs(page, company, 'ben')).toContain('as ben@example.com');
  company.provider.replaceKey();
  expect(await loginAs(page, company, 'ada')).toContain('as ada@example.com');
});

test('a removed person stays out, although the provider knows them', async ({ page, company }) => {
  expect(await loginAs(page, company, 'ben')).toContain('as ben@example.com');
  await page.goto(`${company.origin}/ui/`);
  await signInAs(page, 'ben');
  await expectSignedIn(page, 'ben');

  await company.cluster.sh('holm access person remove ben@example.com');
  await expect(company.holm('whoami')).rejects.toThrow('to sign in again');
  await signInAs(page, 'ben');
  await expect(page.getByText('was removed from this cluster')).toBeVisible();

  await company.cluster.sh('holm access person readmit ben@example.com');
  await signInAs(page, 'ben');
  await expectSignedIn(page, 'ben');
});

test('tokens work while the provider is down', async ({ page, company }) => {
  company.provider.stop();
  // As after a power cut, the node starts before the provider.
  await company.cluster.kill('n1');
  await company.cluster.up();
  const login = await company.cluster.sh('holm access token create ada@example.com --role administrator');
  await expect(() => page.goto(`${company.origin}/ui/`)).toPass();
  await button(page, SSO).click();
  await expect(page.getByText('cannot reach the identity provider')).toBeVisible();
  await signIn(page, login);
  await expectSignedIn(page, 'ada');
  await expect(company.login()).rejects.toThrow('Access tokens work without the provider');
  expect(await company.holm(`login ${login}`)).toContain('as ada@example.com');
});

test.describe('with three nodes', () => {
  test.use({ nodes: 3 });

  test('the provider can return a person to another node', async ({ page, company: { cluster, origin } }) => {
    // The nodes share one address, so one of them has the port until it fails.
    async function servingNode(except?: string): Promise<string> {
      let name = '';
      await expect(async () => {
        const status: { nodes: { name: string; state: string }[] } = JSON.parse(
          await cluster.sh('holm access web show -o json'),
        );
        name = status.nodes.find((node) => node.state === 'serving' && node.name !== except)?.name ?? '';
        expect(name).not.toBe('');
      }).toPass();
      return name;
    }

    const first = await servingNode();
    await page.goto(cluster.url('images', 'n2'));
    await button(page, SSO).click();
    await expect(page.getByLabel('Account')).toBeVisible();
    await cluster.kill(first);
    await servingNode(first);
    await enterAccount(page, 'ada');
    await expectSignedIn(page, 'ada');
    await expect(page).toHaveURL(`${origin}/ui/images`);
  });
});
