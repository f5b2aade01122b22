import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { read } from '../api/client';
import { asProblem } from '../api/problem';
import { remoteCell } from '../api/remote';
import { staleness } from '../live/connection';
import { isClusterClosed, lastCluster } from '../live/members';
import { useQuery } from '../live/query';
import { grantsOf } from '../session/rights';
import { canSignOut, currentUser, signOut } from '../session/session';
import { Icon, Logo } from '../widgets/icon';
import { useModule } from './lazy-page';
import { notifyProblem } from './notices';
import { href, segments } from './router';
import { navigation } from './sections';
import { beginsWithFleet, isTop } from './site';
import { SiteSwitcher } from './site-switcher';
import { theme, toggleTheme } from './theme';

export function Sidebar(): VNode {
  const cluster = useQuery('cluster', (signal) => read('/v1/cluster', { signal }));
  useEffect(() => {
    lastCluster.value = cluster.data;
  }, [cluster.data]);
  useEffect(() => {
    // Without the answer, links to other nodes use the scheme of this page.
    read('/v1/access').then(
      ({ mode }) => {
        isClusterClosed.value = mode === 'closed';
      },
      () => undefined,
    );
  }, []);
  const [isOpen, setOpen] = useState(false);
  const [section = ''] = segments();
  const active = section === 'overview' && !beginsWithFleet() ? '' : section;
  useEffect(() => setOpen(false), [active]);
  const sections = navigation();

  return (
    <header class={isOpen ? 'sidebar open' : 'sidebar'}>
      <div class="brand">
        <Logo />
        <div class="grow">
          <strong>Holm</strong>
          {!remoteCell && !isTop.value && <span class="muted">{cluster.data?.name}</span>}
        </div>
        <span class={staleness.value ? 'liveness warn' : 'liveness good'} role="status">
          {staleness.value ? 'Stale' : 'Live'}
        </span>
        <button
          type="button"
          class="icon-button menu-toggle"
          aria-label="Menu"
          aria-expanded={isOpen}
          onClick={() => setOpen(!isOpen)}
        >
          <Icon name={isOpen ? 'close' : 'menu'} />
        </button>
      </div>
      {(remoteCell || isTop.value) && <SiteSwitcher clusterName={cluster.data?.name} />}
      <nav aria-label="Main">
        {sections.map(({ path, label, icon, group }, index) => [
          group !== sections[index - 1]?.group && (
            <p key={group} class="label">
              {group}
            </p>
          ),
          <a key={path} href={href([path])} aria-current={path === active ? 'page' : undefined}>
            <Icon name={icon} />
            {label}
          </a>,
        ])}
      </nav>
      <Account />
      {currentUser().grants && <Grants />}
    </header>
  );
}

function Grants(): VNode | undefined {
  const { data: module } = useModule(() => import('../session/several-grants'));
  return module && <module.SeveralGrants />;
}

function Account(): VNode {
  const { name, display_name, project, grants } = currentUser();
  const role = grantsOf(currentUser())[0]?.role;
  const themeLabel = `Switch to the ${theme.value === 'dark' ? 'light' : 'dark'} theme`;
  const leave = (): Promise<void> =>
    signOut().catch((error) => notifyProblem('You are still signed in.', asProblem(error)));
  return (
    <div class="account">
      <div class="grow">
        <strong>
          <bdi>{display_name ?? name}</bdi>
        </strong>
        {display_name && <span class="muted">{name}</span>}
        {!grants && <span class="muted">{project ? `${role} of ${project}` : role}</span>}
      </div>
      <button type="button" class="icon-button" aria-label={themeLabel} title={themeLabel} onClick={toggleTheme}>
        <Icon name="theme" />
      </button>
      {canSignOut() && (
        <button type="button" class="icon-button" aria-label="Sign out" title="Sign out" onClick={leave}>
          <Icon name="leave" />
        </button>
      )}
    </div>
  );
}
