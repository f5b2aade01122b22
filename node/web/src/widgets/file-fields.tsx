import type { VNode } from 'preact';
import { useId, useState } from 'preact/hooks';
import { asProblem } from '../api/problem';
import { readText } from '../text/files';
import { Field } from './fields';

interface FileFieldProps {
  label: string;
  help?: string;
  required?: boolean;
  multiple?: boolean;
  onChange: (files: File[]) => void;
}

export function FileField({ label, help, onChange, ...input }: FileFieldProps): VNode {
  const id = useId();
  return (
    <Field id={id} label={label} help={help}>
      <input
        {...input}
        id={id}
        type="file"
        aria-describedby={`${id}-help`}
        onChange={(event) => onChange([...(event.currentTarget.files ?? [])])}
      />
    </Field>
  );
}

interface TextFileFieldProps {
  label: string;
  value: string;
  onChange: (text: string) => void;
  help: string;
  maxBytes: number;
  required?: boolean;
}

/** A long text, which the user can type, paste or load from a file. */
export function TextFileField({ label, value, onChange, help, maxBytes, required }: TextFileFieldProps): VNode {
  const id = useId();
  const [error, setError] = useState<string>();
  async function load(input: HTMLInputElement): Promise<void> {
    const [file] = input.files ?? [];
    try {
      if (file) onChange(await readText(file, maxBytes));
      setError(undefined);
    } catch (thrown) {
      setError(`${asProblem(thrown).message} ${asProblem(thrown).hint}`);
    }
    input.value = '';
  }
  return (
    <div class="field">
      <Field id={id} label={label} help={error ?? help}>
        <textarea
          id={id}
          class="mono"
          rows={6}
          value={value}
          required={required}
          spellcheck={false}
          autocapitalize="off"
          aria-describedby={`${id}-help`}
          aria-invalid={error !== undefined}
          onInput={(event) => {
            setError(undefined);
            onChange(event.currentTarget.value);
          }}
        />
      </Field>
      <label class="button small file-button">
        Load from a file<span class="hidden">: {label}</span>
        <input class="hidden" type="file" onChange={(event) => load(event.currentTarget)} />
      </label>
    </div>
  );
}
