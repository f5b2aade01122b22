// The building blocks of a page's layout.

import type { ComponentChildren, VNode } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import { staleness } from '../live/connection';
import type { Query } from '../live/query';
import { ProblemCallout } from './callout';
import { Icon, type IconName } from './icon';
import { Prose } from './prose';

interface PageProps {
  title: string;
  parent?: { label: string; href: string };
  badges?: ComponentChildren;
  summary?: ComponentChildren;
  actions?: ComponentChildren;
  children: ComponentChildren;
}

export function Page({ title, parent, badges, summary, actions, children }: PageProps): VNode {
  useEffect(() => {
    document.title = `${title} · Holm`;
  }, [title]);
  return (
    <div class="page">
      <div class="page-head">
        <div class="grow">
          <div class="row">
            {parent && (
              <a class="parent" href={parent.href}>
                {parent.label}
              </a>
            )}
            <h1>{title}</h1>
            {badges}
          </div>
          {summary && <p class="muted">{summary}</p>}
        </div>
        <div class="row">{actions}</div>
      </div>
      {children}
    </div>
  );
}

export function Section({
  title,
  actions,
  children,
}: {
  title: string;
  actions?: ComponentChildren;
  children: ComponentChildren;
}): VNode {
  return (
    <section class="section" aria-label={title}>
      <div class="row section-head">
        <h2 class="grow">{title}</h2>
        {actions}
      </div>
      {children}
    </section>
  );
}

export function Empty({
  icon,
  title,
  text,
  action,
}: {
  icon: IconName;
  title: string;
  text: string;
  action?: ComponentChildren;
}): VNode {
  return (
    <div class="card empty">
      <Icon name={icon} />
      <p class="strong">{title}</p>
      <p class="muted">
        <Prose text={text} />
      </p>
      {action}
    </div>
  );
}

/** Shows a query's data, its problem, or a placeholder. Data from before a problem stays visible and is marked. */
export function Loaded<T>({ query, children }: { query: Query<T>; children: (data: T) => ComponentChildren }): VNode {
  const { data, problem } = query;
  if (data === undefined) {
    return problem ? (
      <ProblemCallout problem={problem} />
    ) : (
      <div class="placeholder" role="status" aria-busy="true" aria-label="Loading" />
    );
  }
  return (
    <>
      {problem && !staleness.value && <ProblemCallout title="The data below may be out of date" problem={problem} />}
      {children(data)}
    </>
  );
}

/** Named values. Those without a value are left out. */
export function Facts({ facts }: { facts: Record<string, ComponentChildren> }): VNode {
  return (
    <dl class="card facts">
      {Object.entries(facts)
        .filter(([, value]) => value || value === 0)
        .map(([name, value]) => (
          <div key={name}>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </div>
        ))}
    </dl>
  );
}

export function Tabs({
  label,
  tabs,
}: {
  label: string;
  tabs: { label: string; href: string; isCurrent: boolean }[];
}): VNode {
  const bar = useRef<HTMLElement>(null);
  const current = tabs.findIndex((tab) => tab.isCurrent);
  // A phone shows only some of the tabs.
  useEffect(() => {
    const tab = bar.current?.children[current];
    if (tab instanceof HTMLElement) bar.current?.scrollTo({ left: tab.offsetLeft - bar.current.clientWidth / 2 });
  }, [current]);
  return (
    <nav class="tabs" aria-label={label} ref={bar}>
      {tabs.map((tab) => (
        <a key={tab.href} href={tab.href} aria-current={tab.isCurrent ? 'page' : undefined}>
          {tab.label}
        </a>
      ))}
    </nav>
  );
}

export function CreateLink({ href, label }: { href: string; label: string }): VNode {
  return (
    <a class="button primary" href={href}>
      <Icon name="plus" />
      {label}
    </a>
  );
}

export function ButtonLink({ href, label }: { href: string; label: string }): VNode {
  return (
    <a class="button" href={href}>
      {label}
    </a>
  );
}
