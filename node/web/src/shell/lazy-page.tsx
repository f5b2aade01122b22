import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { Problem } from '../api/problem';
import type { Query } from '../live/query';
import { Loaded, Page } from '../widgets/page';

const NOT_LOADED = new Problem('in_page', 'This page could not be loaded.', 'Reload the page.');

/** Loads code that is not part of the first view. */
export function useModule<M>(load: () => Promise<M>): Query<M> {
  const [module, setModule] = useState<Query<M>>({});
  useEffect(() => {
    load().then(
      (data) => setModule({ data }),
      () => setModule({ problem: NOT_LOADED }),
    );
  }, []);
  return module;
}

interface LazyPageProps<M> {
  title: string;
  load: () => Promise<M>;
  children: (module: M) => VNode;
}

export function LazyPage<M>({ title, load, children }: LazyPageProps<M>): VNode {
  const module = useModule(load);
  if (module.data) return children(module.data);
  return (
    <Page title={title}>
      <Loaded query={module}>{() => null}</Loaded>
    </Page>
  );
}
