import type { VNode } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import { Icon } from './icon';

export interface MenuItem {
  label: string;
  href: string;
  isDestructive?: boolean;
}

/** A button that reveals links. A click anywhere else or Escape closes it. */
export function Menu({ label, items }: { label: string; items: MenuItem[] }): VNode | null {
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
      <summary class="button">
        {label}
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
