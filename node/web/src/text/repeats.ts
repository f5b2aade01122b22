/** An entry that stands for `times` equal ones. */
export interface Folded<T> {
  latest: T;
  earliest: T;
  times: number;
}

/** A VM that keeps crashing repeats a few events in turn. */
const CYCLE_MAX = 4;

/** Folds entries, and short cycles of entries, that repeat without anything between them. The newest come first. */
export function foldRepeats<T>(entries: T[], keyOf: (entry: T) => string, cycleMax = CYCLE_MAX): Folded<T>[] {
  const keys = entries.map(keyOf);
  const folded: Folded<T>[] = [];
  for (let start = 0; start < entries.length;) {
    let [length, times] = [1, 1];
    for (let cycle = 1; cycle <= cycleMax; cycle += 1) {
      let end = start + cycle;
      while (end < keys.length && keys[end] === keys[end - cycle]) end += 1;
      const rounds = Math.floor((end - start) / cycle);
      if (rounds > 1 && rounds * cycle > times * length) [length, times] = [cycle, rounds];
    }
    for (const [index, latest] of entries.slice(start, start + length).entries()) {
      folded.push({ latest, earliest: entries[start + index + (times - 1) * length] ?? latest, times });
    }
    start += length * times;
  }
  return folded;
}
