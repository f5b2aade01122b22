// Leads to the switcher from the views whose records stay in each cell.

import type { VNode } from 'preact';
import { Callout } from '../widgets/callout';
import { Empty } from '../widgets/page';
import { isTop, openSwitcher } from './site';

/** On a top, an empty list must not look like the state of the whole fleet. */
export function OnlyTopHint({ what }: { what: string }): VNode | null {
  if (!isTop.value) return null;
  return (
    <Callout tone="info">
      <p>
        This page shows only the {what} of the top. Each cell has its own.{' '}
        <button type="button" class="text-button" onClick={openSwitcher}>
          Choose a site
        </button>
      </p>
    </Callout>
  );
}

/** Replaces a view of the top for a user who is limited to cells. */
export function ChooseSite(): VNode {
  return (
    <Empty
      icon="cell"
      title="Your access is limited to some cells"
      text="Each cell has its own version of this page."
      action={
        <button type="button" class="button" onClick={openSwitcher}>
          Choose a site
        </button>
      }
    />
  );
}
