import type { RefObject } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { Vm } from '../api/types';
import type { Link } from './viewer';

/** Reads a property of the document again after each event of this type. */
export function useDocument<T>(type: keyof DocumentEventMap, read: () => T): T {
  const [value, setValue] = useState(read);
  useEffect(() => {
    const update = (): void => setValue(read());
    update();
    document.addEventListener(type, update);
    return () => document.removeEventListener(type, update);
  }, []);
  return value;
}

/** Shows the VM's screen in `frame`, unless the browser's tab is hidden. */
export function useViewer(frame: RefObject<HTMLElement | null>, vm: Vm, isWanted: boolean): Link {
  const [link, setLink] = useState<Link>({});
  const isHidden = useDocument('visibilitychange', () => document.hidden);
  useEffect(() => {
    setLink({});
    if (!isWanted || isHidden) return undefined;
    const running = new AbortController();
    import('./viewer').then(
      ({ runViewer }) => frame.current && runViewer(frame.current, vm.id, setLink, running.signal),
      () => setLink({ reasons: ['The viewer could not be loaded. Reload the page.'] }),
    );
    return () => running.abort();
    // A node that has lost its power does not close its connections, so a failover must replace them.
  }, [vm.id, vm.node, isWanted, isHidden]);
  return link;
}
