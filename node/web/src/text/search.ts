/** The rows whose text contains every word of the search, in any case. */
export function matching<T>(rows: T[], search: string, textOf: (row: T) => string): T[] {
  const words = search.toLowerCase().match(/\S+/g);
  if (!words) return rows;
  return rows.filter((row) => {
    const text = textOf(row).toLowerCase();
    return words.every((word) => text.includes(word));
  });
}
