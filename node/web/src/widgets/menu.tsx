import type { VNode } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import { Icon } from './icon';

export interface MenuItem {
  label: string;
  href: string;
  isDestructive?: boolean;
}

interface MenuProps {
  label: string;
  items: (MenuItem | false | null | undefined)[];
  /** The record of a table's row. The button is then small. */
  subject?: string;
}

/** A button that reveals links. A click anywhere else or Escape closes it. */
export function Menu({ label, items: offered, subject }: MenuProps): VNode | null {
  const items = offered.flatMap((item) => item || []);
  const details = useRef<HTMLDetailsElement>(null);
  useEffect(() => {
    const listening = new AbortController();
    const close = (event: Event): void => {
      const menu = details.current;
      const button = menu?.querySelector('summary');
      if (
        !menu?.open ||
        (event instanceof KeyboardEvent ? event.key !== 'Escape' : button?.contains(event.target as Node))
      )
        return;
      if (menu.contains(document.activeElement)) button?.focus();
      menu.open = false;
    };
    for (const type of ['click', 'keydown'])
      document.addEventListener(type, close, { signal: listening.signal, capture: true });
    return () => listening.abort();
  }, []);
  if (items.length === 0) return null;
  return (
    <details class="menu" ref={details}>
      <summary class={subject ? 'button small' : 'button'}>
        {label}
        {subject && <span class="hidden"> for {subject}</span>}
        <Icon name="down" />
      </summary>
      <div class="card">
        {items.map((item) => (
          <a key={item.label} href={item.href} class={item.isDestructive ? 'destructive' : undefined}>
            {item.label}
          </a>
        ))}
      </div>
    </details>
  );
}
