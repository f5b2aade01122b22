// Below `/ui/in/NAME/`, the page manages a cell through its top. Entering or leaving a cell loads the page again, so
// that no data of one cluster is shown as another's.

/** The cell that this page manages. Unit tests have no location. */
export const remoteCell: string | undefined = /^\/ui\/in\/([\w.-]+)(\/|$)/.exec(
  globalThis.location?.pathname ?? '',
)?.[1];

/** A link to this address needs `target="_self"`, which keeps the router from following it without a reload. */
export function cellHref(name: string): string {
  return `/ui/in/${encodeURIComponent(name)}/`;
}

export function apiUrl(url: string): string {
  if (!remoteCell) return url;
  // Dots in the path are resolved first, so that they cannot lead out of the cell.
  const { pathname, search } = new URL(url, location.origin);
  return `/v1/cells/${remoteCell}/api${pathname}${search}`;
}
