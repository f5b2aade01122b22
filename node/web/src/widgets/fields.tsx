import type { ComponentChildren, VNode } from 'preact';
import { useId, useLayoutEffect, useRef } from 'preact/hooks';
import { Prose } from './prose';

interface FieldProps<T> {
  label: string;
  value: T;
  onChange: (value: T) => void;
  help?: string;
}

export function Field({
  id,
  label,
  isLabelHidden,
  help,
  children,
}: {
  id: string;
  label: string;
  isLabelHidden?: boolean;
  help?: string;
  children: ComponentChildren;
}): VNode {
  return (
    <div class="field">
      <label for={id} class={isLabelHidden ? 'hidden' : undefined}>
        {label}
      </label>
      {children}
      <p id={`${id}-help`} class="help">
        {help && <Prose text={help} />}
      </p>
    </div>
  );
}

interface TextFieldProps extends FieldProps<string> {
  type?: 'text' | 'password' | 'number' | 'time';
  placeholder?: string;
  required?: boolean;
  min?: number;
  /** Why the value is invalid. The form cannot be submitted while this is set. */
  error?: string;
  /** Whether the field gets the focus when its form opens. */
  isFirst?: boolean;
  /** Whether only screen readers get the label. */
  isLabelHidden?: boolean;
}

export function TextField({
  label,
  value,
  onChange,
  help,
  error,
  isFirst,
  isLabelHidden,
  type = 'text',
  ...rest
}: TextFieldProps): VNode {
  const id = useId();
  const input = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => input.current?.setCustomValidity(error?.replaceAll('`', '') ?? ''), [error]);
  // Typing then replaces a suggested value.
  useLayoutEffect(() => (isFirst ? input.current?.setSelectionRange(0, value.length) : undefined), []);
  return (
    <Field id={id} label={label} isLabelHidden={isLabelHidden} help={error ?? help}>
      <input
        {...rest}
        // Preact's types list the attributes of each input type separately.
        type={type as 'text'}
        id={id}
        ref={input}
        value={value}
        onInput={(event) => onChange(event.currentTarget.value)}
        aria-describedby={`${id}-help`}
        aria-invalid={error !== undefined}
        autofocus={isFirst}
        // A password manager must not fill in the login of this page.
        autocomplete={type === 'password' ? 'new-password' : 'off'}
        autocapitalize="off"
        spellcheck={false}
      />
    </Field>
  );
}

/** Explains why the cluster would refuse this name. An empty name is left to the browser's check for required fields. */
export function nameError(name: string): string | undefined {
  if (name === '' || (/^[a-z0-9][\w.-]{0,62}$/i.test(name) && !/^\d+$/.test(name))) return undefined;
  return 'Use up to 63 letters, digits, `-`, `_` and `.`. Begin with a letter or a digit, and do not use only digits.';
}

export function NameField({ value, onChange }: Pick<FieldProps<string>, 'value' | 'onChange'>): VNode {
  return <TextField label="Name" value={value} onChange={onChange} error={nameError(value)} required isFirst />;
}

/** A value, its label, and the heading under which it is listed. */
export type Choice<T extends string> = readonly [value: T, label: string, group?: string];

export function choicesOf(names: string[]): Choice<string>[] {
  return names.map((name) => [name, name]);
}

export function SelectField<T extends string>({
  label,
  value,
  onChange,
  help,
  choices,
  required,
}: FieldProps<T> & { choices: Choice<T>[]; required?: boolean }): VNode {
  const id = useId();
  return (
    <Field id={id} label={label} help={help}>
      <select
        id={id}
        required={required}
        value={value}
        aria-describedby={`${id}-help`}
        onChange={(event) => onChange(event.currentTarget.value as T)}
      >
        {[...Map.groupBy(choices, ([, , group]) => group)].map(([group, some]) => {
          const options = some.map(([choice, text]) => (
            <option key={choice} value={choice}>
              {text}
            </option>
          ));
          return group ? (
            <optgroup key={group} label={group}>
              {options}
            </optgroup>
          ) : (
            options
          );
        })}
      </select>
    </Field>
  );
}

export function CheckField({ label, value, onChange, help }: FieldProps<boolean>): VNode {
  const id = useId();
  return (
    <div class="field check">
      <input
        id={id}
        type="checkbox"
        checked={value}
        aria-describedby={`${id}-help`}
        onChange={(event) => onChange(event.currentTarget.checked)}
      />
      <label for={id}>{label}</label>
      <p id={`${id}-help`} class="help">
        {help && <Prose text={help} />}
      </p>
    </div>
  );
}
