import type { ComponentChildren, VNode } from 'preact';
import { notify } from '../shell/notices';
import { FormPanel } from './panel';

interface ConfirmPanelProps {
  /** The label of the button, such as `Pause web`. The title is the same, as a question. */
  action: string;
  command?: string;
  isDestructive?: boolean;
  isBlocked?: boolean;
  request: () => Promise<object | undefined>;
  /** The notice after an accepted request. Omit it if `request` reports the result. */
  notice?: string;
  children: ComponentChildren;
}

/** Asks before one request. */
export function ConfirmPanel({ action, request, notice, ...form }: ConfirmPanelProps): VNode {
  async function submit(): Promise<undefined> {
    const reply: { warnings?: string[] } | undefined = await request();
    if (notice) notify(notice, reply?.warnings);
  }
  return <FormPanel {...form} title={`${action}?`} isConfirmation submitLabel={action} onSubmit={submit} />;
}
