import type { FunctionComponent, VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { Problem } from '../api/problem';
import type { Query } from '../live/query';
import { Loaded, Page } from '../widgets/page';

interface LazyPageProps {
  title: string;
  load: () => Promise<FunctionComponent>;
}

/** A page whose code is not part of the first view. */
export function LazyPage({ title, load }: LazyPageProps): VNode {
  const [page, setPage] = useState<Query<FunctionComponent>>({});
  useEffect(() => {
    load().then(
      (data) => setPage({ data }),
      () => setPage({ problem: new Problem('in_page', 'This page could not be loaded.', 'Reload the page.') }),
    );
  }, []);
  const Content = page.data;
  if (Content) return <Content />;
  return (
    <Page title={title}>
      <Loaded query={page}>{() => null}</Loaded>
    </Page>
  );
}
