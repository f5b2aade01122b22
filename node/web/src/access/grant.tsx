// A role with its limits, which tokens, groups and people have in common.

import type { VNode } from 'preact';
import { list } from '../api/client';
import type { AccessRole, Requirement } from '../api/types';
import { useCells } from '../cells/cell-state';
import { useQuery } from '../live/query';
import { isLimitedToCells } from '../session/session';
import { selectorTerms, selectorText } from '../text/selectors';
import { useDraft } from '../widgets/draft';
import { choicesOf, SelectField, TextField } from '../widgets/fields';
import type { Column } from '../widgets/table';

const ROLES: Record<AccessRole, string> = {
  reader: 'Can view everything except tokens, people, the audit log and the data in backups.',
  support: 'Can also start, stop and reboot VMs, use consoles, take a few snapshots, and restore from the trash.',
  operator: 'Can also create, change and delete VMs, images, volumes and networks.',
  administrator: 'Can do everything, including changes to nodes and tokens.',
};

interface Grant {
  role?: AccessRole | null;
  effective_role?: AccessRole | null;
  project?: string | null;
  cells?: Requirement[];
}

export function grantColumns(rows: Grant[]): (Column<Grant> | false)[] {
  return [
    { title: 'Role', cell: ({ role, effective_role }) => effective_role ?? role ?? 'None' },
    { title: 'Project', cell: ({ role, project }) => role && (project ?? 'All') },
    rows.some(({ cells }) => cells?.length) && {
      title: 'Cells',
      cell: ({ role, cells }) => role && (selectorText(cells) || 'All'),
    },
  ];
}

interface GrantForm {
  fields: VNode;
  body: { role: AccessRole; project?: string; cells?: string[] };
  /** The options of the equivalent command. */
  options: Record<string, string | string[] | undefined>;
}

export function useGrantForm(initial: Grant = {}): GrantForm {
  const projects = useQuery('projects', (signal) => list('/v1/projects', { signal }));
  const hasCells = Boolean(useCells().data?.length || initial.cells?.length);
  const { values, bind, edit } = useDraft<{ role: AccessRole; project: string; cells: string }>({
    role: initial.role ?? 'reader',
    project: initial.project ?? '',
    cells: selectorText(initial.cells),
  });
  const { role } = values;
  const project = (role !== 'administrator' && values.project) || undefined;
  const cells = selectorTerms(values.cells);
  const fields = (
    <>
      <SelectField
        label="Role"
        value={role}
        onChange={(chosen) => edit({ role: chosen as AccessRole })}
        choices={choicesOf(Object.keys(ROLES))}
        help={ROLES[role]}
      />
      {role !== 'administrator' && (
        <SelectField
          label="Project"
          {...bind('project')}
          choices={[['', 'All projects'], ...choicesOf(projects.data?.map((one) => one.name) ?? [])]}
        />
      )}
      {hasCells && (
        <TextField
          label="Only cells with these labels"
          {...bind('cells')}
          required={isLimitedToCells('GET /v1/access-tokens')}
          help="For example, `region=north` or `shop in (berlin,kiel)`. Separate several with commas. A limit also excludes this cluster's own VMs."
        />
      )}
    </>
  );
  return {
    fields,
    // A cell before 0.6.0 refuses the field `cells`.
    body: { role, project, cells: cells.length > 0 ? cells : undefined },
    // In a list, `default` is not left out of the command. Here it is a limit, and not the default.
    options: { role, project: project && [project], cells },
  };
}
