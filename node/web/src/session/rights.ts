// The rights that the page's controls require. A test compares this table with the daemon's declarations.

import { signal } from '@preact/signals';
import { remoteCell } from '../api/remote';
import type { AccessRole, Grant, WhoAmI } from '../api/types';

/** `cluster` routes refuse users who are limited to one project. */
type Scope = 'project' | 'named-project' | 'cluster';

/** Only the routes with `cells` accept users who are limited to cells. */
type Right = readonly [AccessRole, Scope, 'cells'?];

export const RIGHTS = {
  'DELETE /v1/backups/{backup}': ['administrator', 'cluster'],
  'DELETE /v1/cluster/release': ['administrator', 'cluster'],
  'DELETE /v1/orphans/{orphan}': ['administrator', 'cluster'],
  'DELETE /v1/trash': ['operator', 'project'],
  'GET /v1/access-tokens': ['administrator', 'cluster', 'cells'],
  'GET /v1/alert-targets': ['reader', 'cluster'],
  'GET /v1/audit': ['administrator', 'cluster', 'cells'],
  'GET /v1/backup-repositories': ['reader', 'cluster'],
  'GET /v1/backups': ['reader', 'project'],
  'GET /v1/cell-spares': ['administrator', 'cluster'],
  'GET /v1/cells/{cell}/nodes': ['reader', 'cluster', 'cells'],
  'GET /v1/check': ['reader', 'cluster', 'cells'],
  'GET /v1/networks': ['reader', 'project'],
  'GET /v1/nodes': ['reader', 'cluster'],
  'GET /v1/nodes/{node}/interfaces': ['administrator', 'cluster'],
  'GET /v1/people': ['administrator', 'cluster'],
  'GET /v1/policy': ['reader', 'cluster'],
  'GET /v1/projects': ['reader', 'cluster', 'cells'],
  'GET /v1/queued-images': ['reader', 'project'],
  'GET /v1/quotas/{project}': ['reader', 'named-project'],
  'GET /v1/rollouts': ['reader', 'cluster', 'cells'],
  'GET /v1/security-groups': ['reader', 'project'],
  'GET /v1/spares': ['administrator', 'cluster'],
  'GET /v1/top': ['reader', 'cluster'],
  'GET /v1/trash': ['reader', 'project'],
  'GET /v1/usb': ['reader', 'project'],
  'GET /v1/vms/{vm}/console': ['support', 'project', 'cells'],
  'GET /v1/vms/{vm}/guest': ['operator', 'project', 'cells'],
  'GET /v1/vms/{vm}/screen': ['support', 'project', 'cells'],
  'GET /v1/volumes': ['reader', 'project'],
  'GET /v1/what-if': ['reader', 'cluster'],
  'PATCH /v1/alert-policy': ['administrator', 'cluster'],
  'PATCH /v1/cells/{cell}': ['administrator', 'cluster'],
  'PATCH /v1/nodes/{node}': ['administrator', 'cluster'],
  'PATCH /v1/policy': ['administrator', 'cluster'],
  'PATCH /v1/vms/{vm}': ['operator', 'project', 'cells'],
  'POST /v1/alert-targets': ['administrator', 'cluster'],
  'POST /v1/backup-repositories': ['administrator', 'cluster'],
  'POST /v1/backup-schedules': ['administrator', 'cluster'],
  'POST /v1/backups': ['operator', 'project'],
  'POST /v1/backups/{backup}/undelete': ['administrator', 'cluster'],
  'POST /v1/cells/{cell}/nodes/{node}/restart': ['administrator', 'cluster', 'cells'],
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
  'POST /v1/operations/{operation}/cancel': ['operator', 'project', 'cells'],
  'POST /v1/orphans/{orphan}/adopt': ['administrator', 'cluster'],
  'POST /v1/projects': ['administrator', 'cluster'],
  'POST /v1/queued-images': ['operator', 'project'],
  'POST /v1/rollouts': ['administrator', 'cluster', 'cells'],
  'POST /v1/security-groups': ['operator', 'project'],
  'POST /v1/site-restores': ['operator', 'project'],
  'POST /v1/trash/{item}/restore': ['support', 'project'],
  'POST /v1/usb-devices': ['administrator', 'project'],
  'POST /v1/vms': ['operator', 'project', 'cells'],
  'POST /v1/vms/{vm}/accept-loss': ['operator', 'project', 'cells'],
  'POST /v1/vms/{vm}/reboot': ['support', 'project', 'cells'],
  'POST /v1/vms/{vm}/risk/accept': ['administrator', 'project', 'cells'],
  'POST /v1/vms/{vm}/snapshots': ['support', 'project', 'cells'],
  'POST /v1/volumes': ['operator', 'project'],
  'PUT /v1/log-server': ['administrator', 'cluster'],
  'PUT /v1/openstack': ['administrator', 'cluster'],
  'PUT /v1/session-limits': ['administrator', 'cluster'],
  'PUT /v1/sso': ['administrator', 'cluster'],
  'PUT /v1/web': ['administrator', 'cluster'],
} as const satisfies Record<string, Right>;

export type Guarded = keyof typeof RIGHTS;

/** The most restricted route that each section always uses. Every user can open the other sections. */
export const SECTION_RIGHTS = new Map<string, Guarded>([
  ['alerts', 'GET /v1/alert-targets'],
  ['audit', 'GET /v1/audit'],
  ['backups', 'GET /v1/backups'],
  ['cells', 'GET /v1/rollouts'],
  ['images', 'GET /v1/queued-images'],
  ['networks', 'GET /v1/networks'],
  ['nodes', 'GET /v1/nodes'],
  ['people', 'GET /v1/access-tokens'],
  ['projects', 'GET /v1/quotas/{project}'],
  ['security-groups', 'GET /v1/security-groups'],
  ['sign-on', 'PUT /v1/web'],
  ['usb', 'GET /v1/usb'],
  ['volumes', 'GET /v1/volumes'],
  ['what-if', 'GET /v1/what-if'],
]);

const ROLES: AccessRole[] = ['reader', 'support', 'operator', 'administrator'];

export const ANY_SITE = '*';

/** The project and the cell of a record, such as a VM. Without a cell, the record is in this cluster itself. */
export interface Place {
  project?: string;
  cell?: string | null;
}

/** For a person with several grants, the cells of each grant that is limited to some. */
export const cellsOfGrant = signal(new Map<Grant, Set<string>>());

/** The field `role` shows support as reader, and a cell before 0.6.0 has no other field. */
export function grantsOf({ grants, effective_role, role, project, cells = [] }: WhoAmI): Grant[] {
  return grants ?? [{ role: effective_role ?? role, project, cells }];
}

/** The grants that cover `place` in the project of the page. A single grant covers every record that its user sees. */
export function grantsAt(user: WhoAmI, place?: Place, isAboutVms = false): Grant[] {
  // The node finds the project of a VM by its id, but not on the page of a cell.
  const followsVm = isAboutVms && !remoteCell;
  const project = (followsVm && place?.project) || user.project;
  const cell = place ? (place.cell ?? '') : ANY_SITE;
  return grantsOf(user).filter(
    (grant) =>
      (!grant.project || (project ? grant.project === project : followsVm)) &&
      (!user.grants || grant.cells.length === 0 || cell === ANY_SITE || cellsOfGrant.value.get(grant)?.has(cell)),
  );
}

/** The grants that allow a request with their role, project and cells together. */
export function grantsFor(user: WhoAmI, route: Guarded, place?: Place): Grant[] {
  const [role, scope, limit]: Right = RIGHTS[route];
  return grantsAt(user, place, route.includes(' /v1/vms')).filter(
    (grant) =>
      ROLES.indexOf(grant.role) >= ROLES.indexOf(role) &&
      (scope !== 'cluster' || !grant.project) &&
      (limit === 'cells' || grant.cells.length === 0),
  );
}

export function isAllowed(user: WhoAmI, route: Guarded, place?: Place): boolean {
  return grantsFor(user, route, place).length > 0;
}
