import type { VNode } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { advised } from '../session/advice';
import { CommandText } from './command-text';
import { Icon } from './icon';

/** A command or a secret, with a button that copies it. */
export function Copyable({ label, text }: { label: string; text: string }): VNode {
  const code = useRef<HTMLElement>(null);
  const [outcome, setOutcome] = useState('');
  useEffect(() => setOutcome(''), [text]);

  async function copy(): Promise<void> {
    try {
      await navigator.clipboard.writeText(advised(text));
      setOutcome('Copied');
    } catch {
      // Pages on plain HTTP have no access to the clipboard.
      if (code.current) getSelection()?.selectAllChildren(code.current);
      setOutcome('Press Ctrl+C to copy');
    }
  }

  return (
    <figure class="copyable" aria-label={label}>
      <div class="row">
        <span class="label grow">{label}</span>
        <span class="muted" aria-live="polite">
          {outcome}
        </span>
        <button type="button" class="icon-button" aria-label={`Copy: ${label}`} onClick={copy}>
          <Icon name="copy" />
        </button>
      </div>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: A long text scrolls, and keyboards must be able to reach it. */}
      <code ref={code} tabIndex={0}>
        <CommandText text={advised(text)} />
      </code>
    </figure>
  );
}
