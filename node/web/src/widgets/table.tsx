import type { ComponentChildren, VNode } from 'preact';

export interface Column<T> {
  /** Empty for the column of a row's actions. */
  title: string;
  cell: (row: T) => ComponentChildren;
}

export interface TableProps<T> {
  label: string;
  rows: T[];
  rowKey: (row: T) => string | number;
  columns: (Column<T> | false)[];
}

/** A short table. On a phone, each row becomes a list of labelled values. */
export function Table<T>({ label, rows, rowKey, columns }: TableProps<T>): VNode {
  const shown = columns.filter((column) => column !== false);
  return (
    <div class="card">
      <table class="table stacking" aria-label={label}>
        <thead>
          <tr>
            {shown.map(({ title }) => (
              <th key={title} scope="col">
                {title || <span class="hidden">Actions</span>}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr key={rowKey(row)}>
              {shown.map(({ title, cell }) => (
                <td key={title} data-label={title} class={title ? undefined : 'actions'}>
                  <div>{cell(row)}</div>
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

/** A column for the project, if any row is outside `default`. */
export function projectColumn<T extends { project: string }>(rows: T[]): Column<T> | false {
  return rows.some((row) => row.project !== 'default') && { title: 'Project', cell: (row) => row.project };
}

export function RowAction({ href, verb, name }: { href: string; verb: string; name: string }): VNode {
  return (
    <a class="button small" href={href} aria-label={`${verb} ${name}`}>
      {verb}
    </a>
  );
}
