import type { VNode } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { navigate, panelHref, param } from '../shell/router';
import { count } from '../text/units';
import type { Chord } from './layouts';
import { TypePanel } from './type-panel';
import { typeCharacters } from './typing';
import type { Connection } from './viewer';

interface TypeButtonProps {
  vmId: string;
  /** Absent while the guest does not read its keyboard. */
  keyboard?: Connection;
  onWarning: (lines: string[]) => void;
}

/** Opens the form for a text, and then stops its typing. The form closes first, so that the user sees the guest. */
export function TypeButton({ vmId, keyboard, onWarning }: TypeButtonProps): VNode {
  const [typing, setTyping] = useState<{ left: number; cancel: AbortController }>();
  if (!keyboard) typing?.cancel.abort();

  // After a cancelled form, an Enter for the guest would open it again.
  const isOpen = param('do') === 'paste';
  const owesFocus = useRef(false);
  useEffect(() => {
    if (owesFocus.current && !param('do')) keyboard?.focus();
    owesFocus.current = isOpen;
  }, [isOpen]);

  async function start(to: Connection, characters: Chord[][]): Promise<void> {
    const [cancel, total] = [new AbortController(), characters.length];
    owesFocus.current = false;
    onWarning([]);
    const sent = await typeCharacters(
      to,
      characters,
      (done) => setTyping({ left: total - done, cancel }),
      cancel.signal,
    );
    setTyping(undefined);
    const cause = to.closed.aborted ? ', because the connection ended or the tab was hidden' : '';
    if (sent < total) onWarning([`Typing stopped after ${sent} of ${count(total, 'character')}${cause}.`]);
    else to.focus();
  }

  return (
    <>
      <button
        type="button"
        class="button"
        disabled={!keyboard}
        onClick={() => (typing ? typing.cancel.abort() : navigate(panelHref('paste')))}
      >
        {typing ? `Stop typing (${typing.left} left)` : 'Paste text'}
      </button>
      {isOpen && (
        <TypePanel vmId={vmId} onType={keyboard && !typing ? (characters) => start(keyboard, characters) : undefined} />
      )}
    </>
  );
}
