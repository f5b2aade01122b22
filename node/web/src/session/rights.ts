// The rights that the page's controls require. A test compares this table with the OpenAPI document.

import type { AccessRole, WhoAmI } from '../api/types';

/** `cluster` routes refuse tokens that are limited to one project. */
type Scope = 'project' | 'cluster';

export const RIGHTS = {
  'DELETE /v1/backups/{backup}': ['administrator', 'cluster'],
  'DELETE /v1/cluster/release': ['administrator', 'cluster'],
  'DELETE /v1/orphans/{orphan}': ['administrator', 'cluster'],
  'DELETE /v1/trash': ['operator', 'project'],
  'GET /v1/access-tokens': ['administrator', 'cluster'],
  'GET /v1/alerts': ['reader', 'cluster'],
  'GET /v1/audit': ['administrator', 'cluster'],
  'GET /v1/backup-repositories': ['reader', 'cluster'],
  'GET /v1/cells': ['reader', 'cluster'],
  'GET /v1/nodes': ['reader', 'cluster'],
  'GET /v1/nodes/{node}/interfaces': ['administrator', 'cluster'],
  'GET /v1/policy': ['reader', 'cluster'],
  'GET /v1/projects': ['reader', 'cluster'],
  'GET /v1/spares': ['administrator', 'cluster'],
  'GET /v1/vms/{vm}/console': ['operator', 'project'],
  'GET /v1/vms/{vm}/guest': ['operator', 'project'],
  'GET /v1/vms/{vm}/screen': ['operator', 'project'],
  'GET /v1/what-if': ['reader', 'cluster'],
  'PATCH /v1/alert-policy': ['administrator', 'cluster'],
  'PATCH /v1/cells/{cell}': ['administrator', 'cluster'],
  'PATCH /v1/nodes/{node}': ['administrator', 'cluster'],
  'PATCH /v1/policy': ['administrator', 'cluster'],
  'PATCH /v1/vms/{vm}': ['operator', 'project'],
  'POST /v1/alert-targets': ['administrator', 'cluster'],
  'POST /v1/backup-repositories': ['administrator', 'cluster'],
  'POST /v1/backup-schedules': ['administrator', 'cluster'],
  'POST /v1/backups': ['operator', 'project'],
  'POST /v1/backups/{backup}/undelete': ['administrator', 'cluster'],
  'POST /v1/cluster/reboot': ['administrator', 'cluster'],
  'POST /v1/flavors': ['administrator', 'project'],
  'POST /v1/image-downloads': ['operator', 'project'],
  'POST /v1/images': ['operator', 'project'],
  'POST /v1/images/{image}/pushes': ['administrator', 'cluster'],
  'POST /v1/join-tokens': ['administrator', 'cluster'],
  'POST /v1/keypairs': ['operator', 'project'],
  'POST /v1/networks': ['operator', 'project'],
  'POST /v1/nodes/{node}/accept-storage': ['administrator', 'cluster'],
  'POST /v1/nodes/{node}/drain': ['administrator', 'cluster'],
  'POST /v1/operations/{operation}/cancel': ['operator', 'project'],
  'POST /v1/orphans/{orphan}/adopt': ['administrator', 'cluster'],
  'POST /v1/projects': ['administrator', 'cluster'],
  'POST /v1/queued-images': ['operator', 'project'],
  'POST /v1/rollouts': ['administrator', 'cluster'],
  'POST /v1/security-groups': ['operator', 'project'],
  'POST /v1/trash/{item}/restore': ['operator', 'project'],
  'POST /v1/site-restores': ['operator', 'project'],
  'POST /v1/vms': ['operator', 'project'],
  'POST /v1/vms/{vm}/accept-loss': ['operator', 'project'],
  'POST /v1/vms/{vm}/risk/accept': ['administrator', 'project'],
  'POST /v1/volumes': ['operator', 'project'],
  'PUT /v1/openstack': ['administrator', 'cluster'],
  'PUT /v1/web': ['administrator', 'cluster'],
  'PUT /v1/session-limits': ['administrator', 'cluster'],
} as const satisfies Record<string, [AccessRole, Scope]>;

export type Guarded = keyof typeof RIGHTS;

const ROLES: AccessRole[] = ['reader', 'operator', 'administrator'];

export function isAllowed(user: WhoAmI, route: Guarded): boolean {
  const [role, scope] = RIGHTS[route];
  return ROLES.indexOf(user.role) >= ROLES.indexOf(role) && (scope === 'project' || !user.project);
}
