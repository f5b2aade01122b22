import type { VNode } from 'preact';
import { useId, useMemo, useState } from 'preact/hooks';
import { Callout } from '../widgets/callout';
import { Field, SelectField } from '../widgets/fields';
import { FormPanel } from '../widgets/panel';
import { type Chord, LAYOUTS, type LayoutName, planTyping } from './layouts';

const NAMES = Object.keys(LAYOUTS) as LayoutName[];
const MISSING_SHOWN = 20;

interface TypePanelProps {
  vmId: string;
  /** Absent while the guest cannot take the keys. */
  onType?: (characters: Chord[][]) => void;
}

/** The text can be a password, so only the layout is stored. */
export function TypePanel({ vmId, onType }: TypePanelProps): VNode {
  const id = useId();
  const storageKey = `holm.layout.${vmId}`;
  const [layout, setLayout] = useState(() => NAMES.find((name) => name === localStorage.getItem(storageKey)) ?? 'us');
  const [text, setText] = useState('');
  const { characters, missing } = useMemo(() => planTyping(text, layout), [text, layout]);
  const more = missing.length > MISSING_SHOWN ? ` and ${missing.length - MISSING_SHOWN} more` : '';

  async function submit(): Promise<undefined> {
    localStorage.setItem(storageKey, layout);
    onType?.(characters);
  }

  return (
    <FormPanel
      title="Paste text"
      submitLabel="Type text"
      isBlocked={!onType || characters.length === 0}
      onSubmit={submit}
    >
      <Field
        id={id}
        label="Text"
        help="Holm types this text key by key. Each line break presses Enter. Keep this tab visible until it has finished."
      >
        <textarea
          id={id}
          class="mono"
          rows={6}
          value={text}
          autofocus
          autocomplete="off"
          autocapitalize="off"
          spellcheck={false}
          aria-describedby={`${id}-help`}
          aria-invalid={missing.length > 0}
          onInput={(event) => setText(event.currentTarget.value)}
        />
      </Field>
      <SelectField
        label="Keyboard layout of the guest"
        value={layout}
        onChange={setLayout}
        choices={NAMES.map((name) => [name, LAYOUTS[name].label])}
        help="Firmware and boot menus use English (US). Caps Lock must be off in the guest."
      />
      <div class="stack" aria-live="polite">
        {missing.length > 0 && (
          <Callout
            tone="bad"
            text={[
              `This layout cannot type ${missing.slice(0, MISSING_SHOWN).join(', ')}${more}.`,
              'Change the text or the layout.',
            ]}
          />
        )}
        {!onType && <Callout tone="warn" text="The guest cannot take the text at present. The Screen tab shows why." />}
      </div>
    </FormPanel>
  );
}
