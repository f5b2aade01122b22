import type { Page } from '@playwright/test';
import { button, command, expectAccessible, field, goTo, link, signIn, submit } from './fixtures/page';
import { CLIENT } from './fixtures/provider';
import { test } from './fixtures/sso';
import { expect } from './fixtures/test';

// The browser does not have the company's authority.
test.use({ ignoreHTTPSErrors: true });

/** Returns the tab to which the provider has returned. */
async function tryAs(page: Page, account: string): Promise<Page> {
  const opened = page.context().waitForEvent('page');
  await button(page, 'Try a sign-in').click();
  const tab = await opened;
  await tab.getByLabel('Account').fill(account);
  await button(tab, 'Continue').click();
  await expect(tab.getByRole('heading', { name: 'Trial sign-in' })).toBeVisible();
  return tab;
}

test('a trial at the web name shows the rights without a paste', async ({ page, company }) => {
  await page.goto(`${company.origin}/ui/sign-on`);
  await signIn(page, await company.cluster.sh('holm access token create anna --role administrator'));
  await link(page, 'Try provider').click();
  const trial = page.getByRole('region', { name: 'Trial sign-in' });
  const tab = await tryAs(page, 'eve');
  await expect(tab.getByText('Close this tab')).toBeVisible();
  await expect(tab).toHaveURL(`${company.origin}/ui/`);
  await expect(trial).toContainText('would be refused');
  await expect(trial).toContainText('staff (no rights)');
  await expectAccessible(page);
});

test('the provider is tested before it is saved, and an edit keeps its secret @sample', async ({ page, company }) => {
  await page.goto(await company.cluster.proxy());
  await goTo(page, 'Sign-on');
  const section = page.getByRole('region', { name: 'Single sign-on' });
  await link(section, 'Remove provider').click();
  await submit(page, 'Remove provider');

  await link(section, 'Set provider').click();
  await expect(page.getByRole('figure', { name: 'Redirect URI' })).toContainText(`${company.origin}/v1/sso/callback`);
  await field(page, 'Issuer').fill(company.provider.issuer);
  await field(page, 'Client ID').fill(CLIENT.client_id);
  await field(page, 'Client secret').fill('mistyped');
  await button(page, 'Test and save').click();
  await expect(page.getByRole('dialog').getByRole('alert')).toContainText('client');
  await expect(command(page)).not.toContainText('mistyped');
  await expect(section.locator('.facts')).not.toContainText(company.provider.issuer);
  await expectAccessible(page);
  await field(page, 'Client secret').fill(CLIENT.client_secret);

  // `holm ui` is another origin than the web name, at which this browser has no session.
  const tab = await tryAs(page, 'ben');
  const address = await tab.getByRole('figure', { name: 'Address' }).getByRole('code').innerText();
  await tab.close();
  await field(page, 'Address after the sign-in').fill(address);
  await field(page, 'Address after the sign-in').press('Enter');
  const trial = page.getByRole('region', { name: 'Trial sign-in' });
  await expect(trial).toContainText(/would succeed.*ben@example.com.*support.*\["staff","help-desk"\]/);
  await expect(section.locator('> .facts')).not.toContainText(company.provider.issuer);
  expect(await page.evaluate(() => JSON.stringify([location.href, localStorage, sessionStorage]))).not.toContain(
    'signs',
  );
  await submit(page, 'Test and save');

  await link(section, 'Edit provider').click();
  await page.getByLabel('Keep the stored secret').uncheck();
  await expect(command(page)).toContainText('--no-client-secret');
  await page.getByLabel('Keep the stored secret').check();
  await page.getByText('Claim, scopes and certificate').click();
  await field(page, 'Groups claim').fill('realm_access.roles');
  await expect(page.getByRole('dialog')).toContainText('People stay signed in');
  await submit(page, 'Test and save');
  await expect(section).toContainText('realm_access.roles');
  await expect(section).toContainText('Stored');
});
