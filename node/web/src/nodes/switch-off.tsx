import type { VNode } from 'preact';
import { isQuorumLost } from '../api/client';
import type { ClusterNode } from '../api/types';
import { Callout } from '../widgets/callout';

interface AdviceProps {
  advice: ClusterNode['switch_off'];
  /** Whether the latest read has failed. */
  isOutdated: boolean;
}

/** Shows the cluster's advice. The page never decides by itself that a node may go off. */
export function SwitchOffAdvice({ advice, isOutdated }: AdviceProps): VNode {
  if (!advice || (advice.safe && (isOutdated || isQuorumLost.value)))
    return <Callout tone="warn" text="Holm cannot check now whether the cluster needs this node. Leave it on." />;
  const title = advice.summary.charAt(0).toUpperCase() + advice.summary.slice(1);
  return <Callout tone={advice.safe ? 'good' : 'warn'} title={title} text={advice.obstacles} />;
}
