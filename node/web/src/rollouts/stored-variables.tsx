import type { VNode } from 'preact';
import { read } from '../api/client';
import type { Rollout } from '../api/types';
import { useQuery } from '../live/query';
import { ProblemCallout } from '../widgets/callout';
import { Table } from '../widgets/table';

/** The values that the next rollout of the same file uses. */
export function StoredVariables({ rollout: { site, project } }: { rollout: Rollout }): VNode | null {
  const { data, problem } = useQuery(`${project}/${site}`, (signal) =>
    read('/v1/rollout-variables', { project, query: { site }, signal }),
  );
  if (!data) return problem ? <ProblemCallout title="The stored variables cannot be read" problem={problem} /> : null;
  const rows = Object.entries(data.cells).flatMap(([cell, variables]) =>
    Object.entries(variables).map(([name, value]) => ({ cell, name, value })),
  );
  if (rows.length === 0) return null;
  return (
    <details class="more">
      <summary>Stored variables of {site}</summary>
      <Table
        label="Stored variables"
        rows={rows}
        rowKey={({ cell, name }) => `${cell} ${name}`}
        columns={[
          { title: 'Cell', cell: ({ cell }) => <span class="name">{cell}</span> },
          { title: 'Variable', cell: ({ name }) => name },
          { title: 'Value', cell: ({ value }) => value },
        ]}
      />
    </details>
  );
}
