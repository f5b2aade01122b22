// Changes the site, and stays in the same section of the page.

import type { VNode } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { list, read } from '../api/client';
import { cellHref, remoteCell } from '../api/remote';
import { cellStatus, labelsOf, NO_MATCHING_CELL } from '../cells/cell-state';
import { useQuery } from '../live/query';
import { currentUser } from '../session/session';
import { matching } from '../text/search';
import { count, number } from '../text/units';
import { Badge } from '../widgets/badge';
import { Icon } from '../widgets/icon';
import { Loaded } from '../widgets/page';
import { segments } from './router';
import { isSwitcherOpen } from './site';
import './site-dialog.css';

const SHOWN = 50;

/** The arrow keys move between the search and its results. */
function moveFocus(event: KeyboardEvent, dialog: HTMLElement): void {
  const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
  if (!step) return;
  event.preventDefault();
  const stops = [...dialog.querySelectorAll<HTMLElement>('input, a')];
  stops[stops.indexOf(document.activeElement as HTMLElement) + step]?.focus();
}

export function SiteDialog(): VNode {
  const dialog = useRef<HTMLDialogElement>(null);
  const [search, setSearch] = useState('');
  const sites = useQuery(
    'sites',
    async (signal) => {
      const options = { query: { consistency: 'stale' }, isDirect: true, signal } as const;
      const [top, cells] = await Promise.all([read('/v1/cluster', options), list('/v1/cells', options)]);
      return { top: top.name, cells: cells.toSorted((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true })) };
    },
    { isChangedBy: () => false },
  );
  useLayoutEffect(() => {
    dialog.current?.showModal();
    dialog.current?.querySelector('input')?.focus();
  }, []);
  const close = (): void => dialog.current?.close();
  // A record of one site does not exist in another, and a cell has no cells.
  const [section = ''] = segments();
  const path = section === 'cells' ? '' : encodeURIComponent(section);

  return (
    <dialog
      ref={dialog}
      class="panel centred switcher"
      aria-label="Switch site"
      onClose={() => {
        isSwitcherOpen.value = false;
      }}
      onKeyDown={(event) => moveFocus(event, event.currentTarget)}
    >
      <div class="panel-head">
        <label class="search">
          <Icon name="search" />
          <input
            type="search"
            aria-label="Search sites"
            placeholder="Name or label of a site"
            value={search}
            onInput={(event) => setSearch(event.currentTarget.value)}
            onKeyDown={(event) => event.key === 'Enter' && dialog.current?.querySelector('a')?.click()}
          />
        </label>
        <button type="button" class="icon-button" aria-label="Close" onClick={close}>
          <Icon name="close" />
        </button>
      </div>
      <Loaded query={sites}>
        {({ top, cells }) => {
          const isExact = (name: string): number => Number(name === search.trim().toLowerCase());
          const found = matching(cells, search, (cell) => [cell.name, ...labelsOf(cell)].join(' ')).toSorted(
            (a, b) => isExact(b.name) - isExact(a.name),
          );
          const showsTop = matching([`${top} top`], search, String).length > 0 && !isExact(found[0]?.name ?? ' ');
          return (
            <>
              <nav aria-label="Sites">
                {showsTop && (
                  <a href={`/ui/${path}`} target="_self" aria-current={!remoteCell} onClick={close}>
                    <span class="name grow">{top}</span> <span class="tag">top</span>
                  </a>
                )}
                {found.slice(0, SHOWN).map((cell) => (
                  <a
                    key={cell.id}
                    href={cellHref(cell.name) + path}
                    target="_self"
                    aria-current={cell.name === remoteCell}
                    onClick={close}
                  >
                    <span class="grow">
                      <span class="name">{cell.name}</span> <span class="muted">{labelsOf(cell).join(', ')}</span>
                    </span>{' '}
                    {!(currentUser().project && cell.up) && <Badge {...cellStatus(cell)} />}
                  </a>
                ))}
              </nav>
              <p class="card-foot muted" role="status">
                {cells.length === 0
                  ? NO_MATCHING_CELL
                  : `Showing ${number(Math.min(SHOWN, found.length))} of ${count(cells.length, 'cell')}`}
              </p>
            </>
          );
        }}
      </Loaded>
    </dialog>
  );
}
