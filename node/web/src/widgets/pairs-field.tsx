import type { VNode } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { keyError, type Pair } from '../text/pairs';
import { TextField } from './fields';
import { Icon } from './icon';
import { Prose } from './prose';

interface PairsFieldProps {
  label: string;
  value: Pair[];
  onChange: (pairs: Pair[]) => void;
  help: string;
}

/** Edits key-value pairs, one in each row. */
export function PairsField({ label, value: pairs, onChange, help }: PairsFieldProps): VNode {
  const fieldset = useRef<HTMLFieldSetElement>(null);
  const addButton = useRef<HTMLButtonElement>(null);
  const previousLength = useRef(pairs.length);
  useLayoutEffect(() => {
    if (pairs.length > previousLength.current)
      fieldset.current?.querySelectorAll('input')[pairs.length * 2 - 2]?.focus();
    // The button that had the focus is gone, or now belongs to another pair.
    if (pairs.length < previousLength.current) addButton.current?.focus();
    previousLength.current = pairs.length;
  }, [pairs.length]);
  const hasOpenStackKeys = pairs.some(([key]) => key.startsWith('openstack:'));
  return (
    <fieldset ref={fieldset} class="pairs">
      <legend>{label}</legend>
      {pairs.map(([key, value], index) => (
        <div key={index} class="pair">
          <TextField
            label={`Key ${index + 1}`}
            isLabelHidden
            placeholder="Key"
            value={key}
            onChange={(text) => onChange(pairs.with(index, [text, value]))}
            error={keyError(pairs, index)}
          />
          <TextField
            label={`Value ${index + 1}`}
            isLabelHidden
            placeholder="Value"
            value={value}
            onChange={(text) => onChange(pairs.with(index, [key, text]))}
          />
          <button
            type="button"
            class="icon-button"
            aria-label={`Remove ${key || `key ${index + 1}`}`}
            onClick={() => onChange(pairs.toSpliced(index, 1))}
          >
            <Icon name="close" />
          </button>
        </div>
      ))}
      <button ref={addButton} type="button" class="button small" onClick={() => onChange([...pairs, ['', '']])}>
        Add key
      </button>
      <p class="help">
        <Prose text={help} />{' '}
        {hasOpenStackKeys && <Prose text="The OpenStack API writes the keys that begin with `openstack:`." />}
      </p>
    </fieldset>
  );
}
