import type { VNode } from 'preact';
import { cellHref } from '../api/remote';
import { NO_MATCHING_CELL, useCells } from '../cells/cell-state';
import { isLimitedToCells } from '../session/session';
import { Badge } from '../widgets/badge';
import { Empty, Loaded, Section } from '../widgets/page';
import { SearchedTable } from '../widgets/searched-table';

/** Links to each cell's trash. One merged list would send a request over every cell's link. */
export function CellTrashes(): VNode | null {
  const query = useCells();
  if (!isLimitedToCells() && !query.data?.length) return null;
  return (
    <Section title="Each cell has its own trash">
      <Loaded query={query}>
        {(cells) =>
          cells.length === 0 ? (
            <Empty icon="cell" title="No cells" text={NO_MATCHING_CELL} />
          ) : (
            <SearchedTable
              label="Cells"
              rows={cells.toSorted((a, b) => a.name.localeCompare(b.name))}
              rowKey={({ id }) => id}
              searchText={({ name }) => name}
              columns={[
                { title: 'Cell', cell: ({ name }) => <span class="name">{name}</span> },
                {
                  title: '',
                  cell: ({ name, up }) =>
                    up ? (
                      <a
                        class="button small"
                        href={`${cellHref(name)}trash`}
                        target="_self"
                        aria-label={`Open trash of ${name}`}
                      >
                        Open trash
                      </a>
                    ) : (
                      <Badge label="disconnected" tone="bad" />
                    ),
                },
              ]}
            />
          )
        }
      </Loaded>
    </Section>
  );
}
