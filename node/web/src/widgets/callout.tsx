import type { ComponentChildren, VNode } from 'preact';
import type { Problem } from '../api/problem';
import { Icon } from './icon';
import { type Action, NextActions } from './next-actions';
import { Prose } from './prose';

interface CalloutProps {
  tone: 'good' | 'info' | 'warn' | 'bad';
  title?: string;
  /** One paragraph, or several. Empty ones are left out. */
  text?: string | (string | null | undefined | false)[];
  actions?: Action[];
  children?: ComponentChildren;
}

export function Callout({ tone, title, text, actions, children }: CalloutProps): VNode {
  const lines = [text].flat().flatMap((line) => line || []);
  return (
    <div class={`callout ${tone}`}>
      <Icon name={tone} />
      <div>
        {title && (
          <p class="strong">
            <Prose text={title} />
          </p>
        )}
        {lines.map((line) => (
          <p key={line}>
            <Prose text={line} />
          </p>
        ))}
        <NextActions actions={actions} />
        {children}
      </div>
    </div>
  );
}

export function ProblemCallout({ problem, title }: { problem: Problem; title?: string }): VNode {
  return (
    <div role="alert">
      <Callout tone="bad" title={title} text={[problem.message, problem.hint]} actions={problem.actions} />
    </div>
  );
}
