import type { VNode } from 'preact';
import type { Advice } from '../api/types';
import { listed } from '../text/units';
import { Section } from '../widgets/page';
import { Prose } from '../widgets/prose';

/** The scheduler's suggestions for VMs that fit on no node. */
export function AdviceList({ advice }: { advice?: Advice[] }): VNode | null {
  if (!advice?.length) return null;
  return (
    <Section title="What would help">
      <ul class="card list">
        {advice.map(({ fix, nodes }) => (
          <li key={fix}>
            <p class="grow">
              <Prose text={fix} />
            </p>
            <span class="muted">{listed(nodes, 4)}</span>
          </li>
        ))}
      </ul>
    </Section>
  );
}
