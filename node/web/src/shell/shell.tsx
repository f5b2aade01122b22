import type { VNode } from 'preact';
import { useEffect, useErrorBoundary, useLayoutEffect, useRef } from 'preact/hooks';
import { asProblem } from '../api/problem';
import { remoteCell } from '../api/remote';
import { Connection, staleness } from '../live/connection';
import { VmFollower } from '../live/vm-store';
import { followWaits } from '../operations/follow';
import { OperationsTray } from '../operations/tray';
import { reportActivity } from '../session/activity';
import { currentUser, isLimitedToCells, mayOpen } from '../session/session';
import { ProblemCallout } from '../widgets/callout';
import { Empty, Page } from '../widgets/page';
import { CellBanner } from './cell-banner';
import { clearNotices, Notices } from './notices';
import { href, segments } from './router';
import { SECTIONS } from './sections';
import { Sidebar } from './sidebar';
import { useTopDetection } from './site';
import { ChooseSite } from './site-hints';
import { StaleBanner } from './stale-banner';

export function Shell({ revision }: { revision: number }): VNode {
  const main = useRef<HTMLElement>(null);
  const record = segments().slice(0, 2).join('/');

  useTopDetection();

  useLayoutEffect(() => {
    const followers = [new Connection(revision), new VmFollower(), followWaits(), reportActivity()];
    return () => {
      for (const follower of followers) follower.close();
      clearNotices();
    };
  }, []);

  // A link that leads to another page often disappears, and the keyboard would lose its place.
  useEffect(() => {
    if (history.length > 1 && document.activeElement === document.body) main.current?.focus({ preventScroll: true });
  }, [record]);

  return (
    <div class="shell">
      <a class="skip" href="#content">
        Skip to the content
      </a>
      <Sidebar />
      <main id="content" ref={main} tabIndex={-1} class={staleness.value ? 'stale' : undefined}>
        {remoteCell && <CellBanner cell={remoteCell} />}
        <StaleBanner />
        <Notices />
        <CurrentPage key={record} />
        <OperationsTray />
      </main>
    </div>
  );
}

function CurrentPage(): VNode {
  const [error] = useErrorBoundary();
  const [path = '', ...rest] = segments();
  const section = SECTIONS.find((candidate) => candidate.path === path);
  const overview = (
    <a class="button" href={href([])}>
      Go to the first page
    </a>
  );
  if (error) {
    return (
      <Page title="This page cannot be shown">
        <ProblemCallout problem={asProblem(error)} />
      </Page>
    );
  }
  if (!section) {
    return (
      <Page title="Page not found">
        <Empty
          icon="search"
          title="There is no page at this address"
          text="Check the address, or use the navigation."
          action={overview}
        />
      </Page>
    );
  }
  if (!mayOpen(path)) {
    return (
      <Page title={section.label}>
        {isLimitedToCells() ? (
          <ChooseSite />
        ) : (
          <Empty
            icon="key"
            title={currentUser().project ? 'Your access is limited to one project' : 'This page is for administrators'}
            text="This page shows the whole cluster. Ask an administrator if you need it."
            action={overview}
          />
        )}
      </Page>
    );
  }
  return section.page(rest);
}
