// For forms whose work needs the page to stay open.

import { useEffect, useMemo } from 'preact/hooks';
import { Problem } from '../api/problem';

/** Ends an upload when its form closes. */
export function useAbortOnClose(): AbortSignal {
  const open = useMemo(() => new AbortController(), []);
  const reason = new Problem(
    'in_page',
    'The upload was cancelled, and no image was created.',
    'Keep the form open until the upload has finished.',
  );
  useEffect(() => () => open.abort(reason), []);
  return open.signal;
}

/** Makes the browser ask before it leaves the page. */
export function useLeaveWarning(isBusy: boolean): void {
  useEffect(() => {
    const warn = (event: Event): void => event.preventDefault();
    if (isBusy) addEventListener('beforeunload', warn);
    return () => removeEventListener('beforeunload', warn);
  }, [isBusy]);
}
