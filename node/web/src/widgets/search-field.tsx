import type { VNode } from 'preact';
import { param, setParams } from '../shell/router';
import { Icon } from './icon';

/** Edits the parameter `q` of the URL, so a page has at most one. */
export function SearchField({ label }: { label: string }): VNode {
  return (
    <label class="search">
      <Icon name="search" />
      <input
        type="search"
        aria-label={label}
        placeholder="Search"
        value={param('q')}
        onInput={(event) => setParams({ q: event.currentTarget.value })}
      />
    </label>
  );
}
