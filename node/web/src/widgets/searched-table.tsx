import type { VNode } from 'preact';
import { param, setParams } from '../shell/router';
import { number } from '../text/units';
import { Icon } from './icon';
import { Table, type TableProps } from './table';

const SHOWN = 100;
const SEARCH_FROM = 12;

/** A table that can be long. It shows its first rows, and a search finds the others. A page has at most one. */
export function SearchedTable<T>({
  searchText,
  rows,
  ...table
}: TableProps<T> & { searchText: (row: T) => string }): VNode {
  const words = param('q').toLowerCase().match(/\S+/g) ?? [];
  const found = rows.filter((row) => words.every((word) => searchText(row).toLowerCase().includes(word)));
  return (
    <>
      {(rows.length >= SEARCH_FROM || words.length > 0) && (
        <div class="row">
          <label class="search">
            <Icon name="search" />
            <input
              type="search"
              aria-label={`Search: ${table.label}`}
              placeholder="Search"
              value={param('q')}
              onInput={(event) => setParams({ q: event.currentTarget.value })}
            />
          </label>
          <span class="muted amount" role="status">
            Showing {number(Math.min(SHOWN, found.length))} of {number(rows.length)}
          </span>
        </div>
      )}
      <Table {...table} rows={found.slice(0, SHOWN)} />
    </>
  );
}
