// Forms open in a panel at the side of the page. Confirmations open in its middle.

import { type ComponentChildren, createContext, type VNode } from 'preact';
import { useContext, useId, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { asProblem, type Problem } from '../api/problem';
import { remoteCell } from '../api/remote';
import { notifyProblem } from '../shell/notices';
import { closePanel } from '../shell/router';
import { ProblemCallout } from './callout';
import { Copyable } from './copyable';
import { Icon } from './icon';

/** The VM of a cell, or the cell, that panels act on. A panel covers the heading of its page, so it repeats this. */
export const PanelSubject = createContext(remoteCell);

interface DialogProps {
  title: string;
  isConfirmation?: boolean;
  /** If this is set, the user must confirm it before the panel closes. */
  closeQuestion?: string;
  children: ComponentChildren;
}

function mayClose(question?: string): boolean {
  return !question || confirm(question);
}

function Dialog({ title, isConfirmation, closeQuestion, children }: DialogProps): VNode {
  const id = useId();
  const subject = useContext(PanelSubject);
  const dialog = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => {
    const opener = document.activeElement;
    dialog.current?.showModal();
    return () => queueMicrotask(() => opener instanceof HTMLElement && opener.focus({ preventScroll: true }));
  }, []);
  return (
    <dialog
      ref={dialog}
      class={isConfirmation ? 'panel centred' : 'panel'}
      aria-labelledby={id}
      onCancel={(event) => mayClose(closeQuestion) || event.preventDefault()}
      onClose={closePanel}
    >
      <div class="panel-head">
        <h2 id={id} class="grow">
          {title}
          {subject && !title.includes(subject) && <span class="muted"> ({subject})</span>}
        </h2>
        <button
          type="button"
          class="icon-button"
          aria-label="Close"
          onClick={() => mayClose(closeQuestion) && closePanel()}
        >
          <Icon name="close" />
        </button>
      </div>
      {children}
    </dialog>
  );
}

/** A panel that only shows something, such as a result or a new secret. */
export function InfoPanel({ children, ...dialog }: DialogProps): VNode {
  return (
    <Dialog {...dialog}>
      <div class="panel-body">{children}</div>
      <div class="panel-foot">
        <button type="button" class="button" onClick={() => mayClose(dialog.closeQuestion) && closePanel()}>
          Done
        </button>
      </div>
    </Dialog>
  );
}

interface FormPanelProps extends DialogProps {
  /** The equivalent command line, if there is one. */
  command?: string;
  submitLabel: string;
  isDestructive?: boolean;
  isBlocked?: boolean;
  /** The progress of the request, which stays in view. */
  status?: ComponentChildren;
  /** The panel closes afterwards, unless this throws or returns `stay`. */
  onSubmit: () => Promise<'stay' | undefined>;
}

/** The browser can point at an invalid field only if it is visible. */
function reveal({ target }: Event): void {
  if (target instanceof Element) target.closest('details')?.setAttribute('open', '');
}

export function FormPanel({
  command,
  submitLabel,
  isDestructive,
  isBlocked,
  status,
  onSubmit,
  children,
  ...dialog
}: FormPanelProps): VNode {
  const [isBusy, setBusy] = useState(false);
  const [problem, setProblem] = useState<Problem>();
  const isOpen = useRef(true);
  useLayoutEffect(
    () => () => {
      isOpen.current = false;
    },
    [],
  );

  async function submit(event: Event): Promise<void> {
    event.preventDefault();
    if (isBusy || isBlocked) return;
    setBusy(true);
    setProblem(undefined);
    const url = location.href;
    try {
      if ((await onSubmit()) !== 'stay' && location.href === url) closePanel();
    } catch (error) {
      // Closing the panel does not withdraw the request, so its failure must still be seen.
      if (isOpen.current) setProblem(asProblem(error));
      else notifyProblem(`${dialog.title}: the request failed.`, asProblem(error));
    }
    setBusy(false);
  }

  /** Another choice makes the error outdated. While a text is being corrected, the error still helps. */
  function forgetProblem({ target }: Event): void {
    if (target instanceof HTMLSelectElement) setProblem(undefined);
  }

  return (
    <Dialog {...dialog}>
      <form onSubmit={submit} onChange={forgetProblem} onInvalidCapture={reveal}>
        <div class="panel-body">{children}</div>
        <div class="panel-foot">
          {status}
          {problem && <ProblemCallout problem={problem} />}
          {command && <Copyable label="Equivalent command" text={command} />}
          <button type="button" class="button" onClick={closePanel}>
            {isBusy ? 'Close' : 'Cancel'}
          </button>
          <button
            type="submit"
            class={isDestructive ? 'button danger' : 'button primary'}
            disabled={isBlocked}
            aria-disabled={isBusy}
            aria-busy={isBusy}
          >
            {submitLabel}
          </button>
        </div>
      </form>
    </Dialog>
  );
}
