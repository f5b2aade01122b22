// The URL holds the page, its filters and the open form, so that every view can be reloaded and shared.

import { computed, signal } from '@preact/signals';
import { remoteCell } from '../api/remote';

const BASE = remoteCell ? `/ui/in/${remoteCell}` : '/ui';

type Params = Record<string, string | string[] | undefined>;

const current = signal(new URL(location.href));
/** Views that read only the path do not render again when a filter changes. */
const path = computed(() => current.value.pathname);

addEventListener('popstate', () => {
  current.value = new URL(location.href);
});

// Every ordinary link to another part of the page navigates without a reload.
document.addEventListener('click', (event) => {
  const link = event.target instanceof Element ? event.target.closest('a') : null;
  const isModified = event.button !== 0 || event.metaKey || event.ctrlKey || event.shiftKey || event.altKey;
  if (!link?.getAttribute('href')?.startsWith(`${BASE}/`) || link.target || isModified) return;
  event.preventDefault();
  navigate(link.href);
});

/** The parts of the path below `/ui`. */
export function segments(): string[] {
  const parts = path.value.slice(BASE.length).split('/').filter(Boolean);
  try {
    return parts.map(decodeURIComponent);
  } catch {
    return parts;
  }
}

export function param(name: string): string {
  return current.value.searchParams.get(name) ?? '';
}

export function params(name: string): string[] {
  return current.value.searchParams.getAll(name);
}

function join(pathname: string, search: URLSearchParams, changes: Params): string {
  for (const [name, value] of Object.entries(changes)) {
    search.delete(name);
    for (const one of [value ?? []].flat()) if (one) search.append(name, one);
  }
  return search.size > 0 ? `${pathname}?${search}` : pathname;
}

export function href(parts: string[], search: Params = {}): string {
  return join(`${BASE}/${parts.map(encodeURIComponent).join('/')}`, new URLSearchParams(), search);
}

/** The current URL with other parameters. An empty value removes its parameter. */
export function here(changes: Params): string {
  return join(current.value.pathname, new URLSearchParams(current.value.search), changes);
}

export function navigate(to: string, { replace = false } = {}): void {
  const url = new URL(to, location.href);
  const isOtherPage = url.pathname !== current.peek().pathname;
  // The view changes first, because Safari throws if a page updates its history too often.
  current.value = url;
  if (replace) history.replaceState(null, '', url);
  else history.pushState(null, '', url);
  if (isOtherPage) scrollTo(0, 0);
}

export function setParams(changes: Params): void {
  navigate(here(changes), { replace: true });
}

/** The link that opens a form, optionally for one record of the page. */
export function panelHref(name: string, target?: string): string {
  return here({ do: name, on: target });
}

export function closePanel(): void {
  setParams({ do: undefined, on: undefined });
}

/** The record for which the form `name` is open, if it is open. */
export function panelTarget<T extends { id: string }>(name: string, records: T[] | undefined): T | undefined {
  return param('do') === name ? records?.find((record) => record.id === param('on')) : undefined;
}
