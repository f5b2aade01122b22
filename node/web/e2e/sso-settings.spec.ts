import { button, command, expectAccessible, field, goTo, link, submit } from './fixtures/page';
import { CLIENT } from './fixtures/provider';
import { test } from './fixtures/sso';
import { expect } from './fixtures/test';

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
  await submit(page, 'Test and save');

  await link(section, 'Edit provider').click();
  await page.getByLabel('Keep the stored secret').uncheck();
  await expect(command(page)).toContainText('--no-client-secret');
  await page.getByLabel('Keep the stored secret').check();
  await page.getByText('Claim, scopes and certificate').click();
  await field(page, 'Groups claim').fill('realm_access.roles');
  await expect(page.getByRole('dialog')).toContainText('This signs out everyone');
  await submit(page, 'Test and save');
  await expect(section).toContainText('realm_access.roles');
  await expect(section).toContainText('Stored');
});
