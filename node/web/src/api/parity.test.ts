import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';

/** The writing routes that the page does not use, by their reason. docs/reference/web.md lists the same limits for users. */
const EXEMPT: Record<string, RegExp> = {
  'The page of a cell sends all its requests through these.': /^\w+ \/v1\/cells\/\{cell\}\/api\//,
  'Only nodes and cells call these.': /^POST \/v1\/from-(cells|nodes|top)\//,
  'These change the certificates and the credentials through which the page is served.':
    /^(PUT \/v1\/access|POST \/v1\/access\/rotate)$/,
  'A link signs a browser in, and this browser is already signed in.': /^POST \/v1\/sign-in-links$/,
  'These are the steps of a client that moves the data itself. The page lets the node do that.':
    /^(PUT|POST|DELETE) \/v1\/vms\/\{vm\}\/(disk|restore|restore\/fetch|backup\/stored)$/,
  'The restore that the page requests includes this step.': /^POST \/v1\/backups\/\{backup\}\/images$/,
  'The page begins the same restore through the route of its backup.': /^POST \/v1\/restores$/,
  'The form of a schedule shows all its settings, and replaces them together.': /^PATCH \/v1\/backup-schedules\//,
  'A site file names local files and images, and is applied from version control.': /^\w+ \/v1\/site(s|-plan)\b/,
  'A release archive and its signature are local files.': /^POST \/v1\/cluster\/release$/,
  'The page prints the command, so that it never handles the code of a spare.': /^\w+ \/v1\/spares\/adopt(ion)?$/,
  'These tune placement in large clusters, whose operators use scripts.':
    /^\w+ \/v1\/(aggregates|server-groups|scheduler|rebalance|quotas\/\{project\}\/cells)\b/,
  'Only OpenStack clients create networks without a subnet.': /^DELETE \/v1\/empty-networks\//,
  'The page changes single interfaces and ports, so that concurrent changes are kept.':
    /^PUT \/v1\/vms\/\{vm\}\/networks$/,
};

const SOURCES = join(import.meta.dirname, '..');
const { paths } = JSON.parse(readFileSync(join(SOURCES, '../../openapi.json'), 'utf8'));

/** The OpenAPI document leaves out the routes between nodes, so the daemon's list of rights is the source. */
const writing = readFileSync(join(SOURCES, '../../tests/route_rights.txt'), 'utf8').match(
  /^(POST|PUT|PATCH|DELETE) \/v1\/\S+/gm,
) as string[];

/** Requests name their route as a literal. A dry run does not count as a use. */
function usedRoutes(): Set<string> {
  const files = readdirSync(SOURCES, { recursive: true, encoding: 'utf8' }).filter((file) =>
    /(?<!\.test)\.tsx?$/.test(file),
  );
  const code = files.map((file) => readFileSync(join(SOURCES, file), 'utf8')).join('\n');
  const calls = code.matchAll(/\b(?:(?:write|routeUrl)\(\s*'(\w+)',|postOnce\()\s*'([^']+)'/g);
  return new Set([...calls].map(([, method = 'post', route]) => `${method.toUpperCase()} ${route}`));
}

const used = usedRoutes();

test('the list of writing routes covers the OpenAPI document', () => {
  const documented = Object.entries(paths as Record<string, object>).flatMap(([path, methods]) =>
    Object.keys(methods).flatMap((method) =>
      method === 'get' || !path.startsWith('/v1/') ? [] : `${method.toUpperCase()} ${path}`,
    ),
  );
  expect(documented.length).toBeGreaterThan(100);
  expect(documented.filter((route) => !writing.includes(route))).toEqual([]);
});

test('the page uses every writing route, or the list gives the reason', () => {
  const isExempt = (route: string): boolean => Object.values(EXEMPT).some((routes) => routes.test(route));
  expect(writing.filter((route) => !used.has(route) && !isExempt(route))).toEqual([]);
});

test.each(Object.entries(EXEMPT))('the exemption is still needed: %s', (_, routes) => {
  const exempt = writing.filter((route) => routes.test(route));
  expect(exempt).not.toEqual([]);
  expect(exempt.filter((route) => used.has(route))).toEqual([]);
});
