import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { isAllowed, RIGHTS } from './rights';

const { paths } = JSON.parse(readFileSync(new URL('../../../openapi.json', import.meta.url), 'utf8'));

test.each(Object.entries(RIGHTS))('%s has the rights that the API declares', (route, [role, scope]) => {
  const [method = '', path = ''] = route.split(' ');
  expect(paths[path][method.toLowerCase()]['x-holm-rights']).toMatchObject({ role, scope });
});

test('a limited token cannot use routes of the cluster', () => {
  const user = { name: 'ben', role: 'operator', project: 'shop' } as const;
  expect([isAllowed(user, 'POST /v1/vms'), isAllowed(user, 'GET /v1/nodes')]).toEqual([true, false]);
});
