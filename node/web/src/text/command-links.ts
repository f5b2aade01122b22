// Finds the place in the page that does the work of a `holm` command in a message.

import type { Guarded } from '../session/rights';

export interface Place {
  label: string;
  /** The parts of the path below `/ui`. */
  path: string[];
  /** The form to open there. */
  form?: string;
  /** The record for which the form opens. */
  target?: string;
  requires?: Guarded;
}

const ADMINISTRATOR: Guarded = 'PATCH /v1/nodes/{node}';
const OPERATOR: Guarded = 'PATCH /v1/vms/{vm}';

const PAGES: [command: RegExp, place: Place][] = [
  [/^check$/, { label: 'Health', path: [], requires: 'GET /v1/nodes' }],
  [/^vm (list|top)\b|^vm \S+ (NAME|VM)$/, { label: 'VMs', path: ['vms'] }],
  [/^node (list$|\S+ (NAME|NODE)$)/, { label: 'Nodes', path: ['nodes'], requires: 'GET /v1/nodes' }],
  [
    /^cluster upgrade$/,
    { label: 'Nodes › Upgrade cluster', path: ['nodes'], form: 'upgrade', requires: ADMINISTRATOR },
  ],
  [/^cluster (reboot|shutdown)\b/, { label: 'Nodes', path: ['nodes'], requires: 'GET /v1/nodes' }],
  [/^image (list|catalog|import)\b/, { label: 'Images', path: ['images'] }],
  [/^volume list$/, { label: 'Volumes', path: ['volumes'] }],
  [/^network list$/, { label: 'Networks', path: ['networks'] }],
  [/^security-group (list|create)\b/, { label: 'Security groups', path: ['security-groups'] }],
  [/^flavor list$/, { label: 'Flavors', path: ['flavors'] }],
  [/^(project|quota) (list|show|create)\b/, { label: 'Projects', path: ['projects'] }],
  [/^trash (list|restore)\b/, { label: 'Trash', path: ['trash'] }],
  [/^operation (list|show|cancel)\b/, { label: 'Operations', path: ['operations'] }],
  [/^keypair (list|create)\b/, { label: 'Access', path: ['access'] }],
  [/^cell (list|show|remove)\b/, { label: 'Cells', path: ['cells'], requires: 'GET /v1/cells' }],
  [
    /^rollout (list|status|resume|undo)\b/,
    { label: 'Rollouts', path: ['cells', 'rollouts'], requires: 'GET /v1/cells' },
  ],
  [/^alert target\b/, { label: 'Alerts', path: ['alerts'], requires: 'GET /v1/alerts' }],
  [/^backup (undelete|list --deleted)\b/, { label: 'Expired and deleted backups', path: ['backups', 'deleted'] }],
  [/^backup (?!recover|restore --all)|^vm backup$/, { label: 'Backups', path: ['backups'] }],
];

/** By verb: the label, the tab, and the form. */
const OF_VM = new Map<string, [label: string, tab: string, form?: string]>([
  ['vm show', ['Summary', '']],
  ['vm start', ['Summary', '']],
  ['vm explain', ['Placement', 'placement']],
  ['vm log', ['Console', 'console']],
  ['vm console', ['Console', 'console']],
  ['vm copies show', ['Disks', 'disks']],
  ['snapshot list', ['Snapshots', 'snapshots']],
  ['vm stop', ['Stop', '', 'stop']],
  ['vm reboot', ['Reboot', '', 'reboot']],
  ['vm migrate', ['Migrate', '', 'migrate']],
  ['vm rebuild', ['Rebuild', '', 'rebuild']],
  ['vm unrescue', ['End rescue', '', 'unrescue']],
  ['vm eject', ['Eject ISO', '', 'eject']],
  ['vm set --any-node', ['Failures and restarts', '', 'recovery']],
  ['vm set --unprotect', ['Edit details', '', 'set']],
  ['vm delete', ['Delete', '', 'delete']],
]);

const NODE_FORMS = new Map([
  ['remove', 'Remove'],
  ['replace', 'Replace'],
  ['drain', 'Drain'],
  ['uncordon', 'Uncordon'],
]);

const REPOSITORY_FORMS = new Map<string, [label: string, form: string]>([
  ['sheet', ['New recovery sheet', 'new-sheet']],
  ['set --test-passphrase', ['Confirm recovery sheet', 'confirm-sheet']],
  ['scan', ['Scan', 'scan']],
  ['take-over', ['Take over', 'take-over']],
  ['test', ['Test from all nodes', 'test-repository']],
]);

function repositoryForm(command: string): Place | undefined {
  const [, verb = '', target, option = ''] = /^backup repository (\S+) (\w[\w.-]*)( --\S+)?$/.exec(command) ?? [];
  const [label, form] = REPOSITORY_FORMS.get(verb + option) ?? [];
  if (!form || target === 'NAME') return undefined;
  return { label: `${target} › ${label}`, path: ['backups'], form, target, requires: ADMINISTRATOR };
}

/**
 * `idOfVm` resolves a name. A command of a VM or a node gets a link only if its form has all its options.
 */
export function placeOf(line: string, idOfVm: (name: string) => string | undefined): Place | undefined {
  const command = /^holm (.+)$/.exec(line)?.[1];
  if (!command) return undefined;
  const place = repositoryForm(command) ?? PAGES.find(([pattern]) => pattern.test(command))?.[1];
  if (place) return place;
  const [, verb = '', name = '', option = ''] = /^([a-z ]+) (\w[\w./-]*)( --[a-z-]+)?$/.exec(command) ?? [];
  const [label, tab = '', form] = OF_VM.get(verb + option) ?? [];
  const id = label && idOfVm(name);
  if (id)
    return {
      label: `${name.replace(/^.*\//, '')} › ${label}`,
      path: ['vms', id, tab].filter(Boolean),
      form,
      requires: form ? OPERATOR : undefined,
    };
  if (option) return undefined;
  if (verb === 'node show') return { label: `Nodes › ${name}`, path: ['nodes', name], requires: 'GET /v1/nodes' };
  const action = verb.replace(/^node /, '');
  return verb.startsWith('node ') && NODE_FORMS.has(action)
    ? { label: `${name} › ${NODE_FORMS.get(action)}`, path: ['nodes', name], form: action, requires: ADMINISTRATOR }
    : undefined;
}
