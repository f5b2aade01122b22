// Key-value pairs, such as metadata and properties, as forms edit them.

export type Pair = readonly [key: string, value: string];

/** Null removes a key. */
type Changes = Record<string, string | null>;

/** Contains only the keys that the user changed, so that another user's change to the others is kept. */
export function changesOf(before: Pair[], after: Pair[]): Changes {
  const old = new Map(before);
  const current = new Map(after.filter(([key]) => key !== ''));
  return Object.fromEntries([
    ...[...current].filter(([key, value]) => old.get(key) !== value),
    ...before.filter(([key]) => !current.has(key)).map(([key]) => [key, null]),
  ]);
}

/** The values of an option such as `--metadata`. */
export function changeWords(changes: Changes): string[] {
  return Object.entries(changes).map(([key, value]) => (value === null ? `${key}-` : `${key}=${value}`));
}

/** Explains why the key of the pair at `index` is not valid. An empty pair is ignored. */
export function keyError(pairs: Pair[], index: number): string | undefined {
  const [key, value] = pairs[index] ?? ['', ''];
  if (key === '') return value === '' ? undefined : 'Enter a key for this value.';
  return pairs.findIndex(([other]) => other === key) < index ? 'This key is already in the list.' : undefined;
}
