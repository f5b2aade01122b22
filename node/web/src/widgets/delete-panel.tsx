import type { VNode } from 'preact';
import { notify } from '../shell/notices';
import { Callout } from './callout';
import { FormPanel } from './panel';

interface DeletePanelProps {
  /** The kind of record, such as `image`. */
  noun: string;
  name: string;
  cost: string;
  command: string;
  request: () => Promise<{ warnings?: string[] }>;
}

export function DeletePanel({ noun, name, cost, command, request }: DeletePanelProps): VNode {
  async function submit(): Promise<undefined> {
    notify(`Deleting ${noun} ${name}.`, (await request()).warnings);
  }
  return (
    <FormPanel
      title={`Delete ${noun} ${name}?`}
      isConfirmation
      isDestructive
      command={command}
      submitLabel={`Delete ${noun}`}
      onSubmit={submit}
    >
      <Callout tone="bad" text={cost} />
    </FormPanel>
  );
}
