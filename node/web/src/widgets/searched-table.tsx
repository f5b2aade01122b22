import type { VNode } from 'preact';
import { param } from '../shell/router';
import { matching } from '../text/search';
import { number } from '../text/units';
import { SearchField } from './search-field';
import { Table, type TableProps } from './table';

const SHOWN = 100;
const SEARCH_FROM = 12;

/** A table that can be long. It shows its first rows, and a search finds the others. A page has at most one. */
export function SearchedTable<T>({
  searchText,
  rows,
  ...table
}: TableProps<T> & { searchText: (row: T) => string }): VNode {
  const found = matching(rows, param('q'), searchText);
  return (
    <>
      {(rows.length >= SEARCH_FROM || param('q')) && (
        <div class="row">
          <SearchField label={`Search: ${table.label}`} />
          <span class="muted amount" role="status">
            Showing {number(Math.min(SHOWN, found.length))} of {number(rows.length)}
          </span>
        </div>
      )}
      <Table {...table} rows={found.slice(0, SHOWN)} />
    </>
  );
}
