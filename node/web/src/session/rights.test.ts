import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import type { Grant, WhoAmI } from '../api/types';
import { cellsOfGrant, type Guarded, isAllowed, RIGHTS } from './rights';

const { paths } = JSON.parse(readFileSync(new URL('../../../openapi.json', import.meta.url), 'utf8'));

test.each(Object.entries(RIGHTS))('%s has the rights that the API declares', (route, [role, scope]) => {
  const [method = '', path = ''] = route.split(' ');
  expect(paths[path][method.toLowerCase()]['x-holm-rights']).toMatchObject({ role, scope });
});

test('a limited token cannot use routes of the cluster', () => {
  const user = { name: 'ben', role: 'operator', project: 'shop' } as const;
  expect([isAllowed(user, 'POST /v1/vms'), isAllowed(user, 'GET /v1/nodes')]).toEqual([true, false]);
});

test('support can reboot a VM but cannot change it', () => {
  const user: WhoAmI = { name: 'desk', role: 'reader', effective_role: 'support' };
  expect([isAllowed(user, 'POST /v1/vms/{vm}/reboot'), isAllowed(user, 'PATCH /v1/vms/{vm}')]).toEqual([true, false]);
});

test('a limit to cells leaves the routes that the daemon lists', () => {
  const lines = readFileSync(new URL('../../../tests/route_rights.txt', import.meta.url), 'utf8').split('\n');
  const isListed = (route: string) => lines.some((line) => line.startsWith(`${route} `) && line.endsWith('own-cells'));
  const user: WhoAmI = { name: 'nora', role: 'administrator', cells: [{ key: 'north', operator: 'Exists' }] };
  const routes = Object.keys(RIGHTS) as Guarded[];
  expect(routes.filter((route) => isAllowed(user, route))).toEqual(routes.filter(isListed));
});

test('role, project and cell must come from one grant', () => {
  const north: Grant = { role: 'operator', project: 'shop', cells: [{ key: 'north', operator: 'Exists' }] };
  const user: WhoAmI = { name: 'ida', role: 'operator', grants: [north, { role: 'reader', cells: [] }] };
  cellsOfGrant.value = new Map([[north, new Set(['kiel'])]]);
  const mayChange = (project: string, cell?: string) => isAllowed(user, 'PATCH /v1/vms/{vm}', { project, cell });
  expect(mayChange('shop', 'kiel')).toBe(true);
  expect([mayChange('shop', 'ulm'), mayChange('depot', 'kiel'), mayChange('shop')]).toEqual([false, false, false]);
  expect([isAllowed(user, 'GET /v1/nodes'), isAllowed(user, 'POST /v1/volumes')]).toEqual([true, false]);
});

test('the chosen project selects the grant', () => {
  const grants: Grant[] = [
    { role: 'operator', project: 'shop', cells: [] },
    { role: 'reader', project: 'depot', cells: [] },
  ];
  const mayCreate = (project: string) =>
    isAllowed({ name: 'ida', role: 'operator', project, grants }, 'POST /v1/volumes');
  expect([mayCreate('shop'), mayCreate('depot')]).toEqual([true, false]);
});
