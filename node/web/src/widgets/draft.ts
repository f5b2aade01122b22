import { useState } from 'preact/hooks';

export interface Draft<T> {
  values: T;
  edit: (change: Partial<T>) => void;
  /** The value and the handler of one field. */
  bind: <K extends keyof T>(key: K) => { value: T[K]; onChange: (value: T[K]) => void };
}

/**
 * The values of a form. A field that the user has not edited follows its default, which may arrive later.
 * `derive` returns the defaults that depend on other fields.
 */
export function useDraft<T extends object>(defaults: T, derive?: (values: T) => Partial<T>): Draft<T> {
  const [edits, setEdits] = useState<Partial<T>>({});
  const edited = Object.fromEntries(Object.entries(edits).filter(([, value]) => value !== undefined));
  const values: T = { ...defaults, ...derive?.({ ...defaults, ...edited }), ...edited };
  const edit = (change: Partial<T>): void => setEdits((old) => ({ ...old, ...change }));
  return {
    values,
    edit,
    bind: (key) => ({ value: values[key], onChange: (value) => setEdits((old) => ({ ...old, [key]: value })) }),
  };
}
