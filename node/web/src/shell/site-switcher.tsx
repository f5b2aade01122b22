import type { VNode } from 'preact';
import { remoteCell } from '../api/remote';
import { ProblemCallout } from '../widgets/callout';
import { Icon } from '../widgets/icon';
import { useModule } from './lazy-page';
import { isSwitcherOpen, openSwitcher } from './site';

/** The dialog loads with the button, so that no key is lost after a click. */
export function SiteSwitcher({ clusterName }: { clusterName?: string }): VNode {
  const { data: module, problem } = useModule(() => import('./site-dialog'));
  return (
    <>
      <button type="button" class="button site-button" aria-haspopup="dialog" onClick={openSwitcher}>
        <Icon name="cell" />
        <span class="hidden">Switch site: </span>
        <span class="grow">{remoteCell ?? clusterName}</span>
        <span class="tag">{remoteCell ? 'cell' : 'top'}</span>
        <Icon name="down" />
      </button>
      {isSwitcherOpen.value && (module ? <module.SiteDialog /> : problem && <ProblemCallout problem={problem} />)}
    </>
  );
}
