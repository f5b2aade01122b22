// Exact durations, in a form that the `holm` command also accepts.

import { count } from './units';

const UNITS = [
  { name: 'd', noun: 'day', spelling: /^d(ays?)?$/i, sizeS: 86_400 },
  { name: 'h', noun: 'hour', spelling: /^h(ours?)?$/i, sizeS: 3600 },
  { name: 'min', noun: 'minute', spelling: /^m(in|inutes?)?$/i, sizeS: 60 },
  { name: 's', noun: 'second', spelling: /^s(ec|econds?)?$/i, sizeS: 1 },
];

function largestWholeUnit(seconds: number): (typeof UNITS)[number] | undefined {
  return UNITS.find(({ sizeS }) => seconds >= sizeS && seconds % sizeS === 0);
}

/** Uses the largest unit that gives a whole number, as in `90 min`. */
export function exactDuration(seconds: number): string {
  const unit = largestWholeUnit(seconds);
  return unit ? `${seconds / unit.sizeS} ${unit.name}` : `${seconds} s`;
}

/** For sentences, as in `90 minutes`. */
export function durationInWords(seconds: number): string {
  const { sizeS = 1, noun = 'second' } = largestWholeUnit(seconds) ?? {};
  return count(seconds / sizeS, noun);
}

/** Reads a duration such as `15s` or `1.5 days`. The unit is required except for 0, because `2` is ambiguous. */
export function parseSeconds(text: string): number | undefined {
  if (text.trim() === '0') return 0;
  const [, amount, name = ''] = /^\s*(\d+(?:\.\d+)?)\s*([a-z]+)\s*$/i.exec(text) ?? [];
  const unit = UNITS.find(({ spelling }) => spelling.test(name));
  return unit && Math.round(Number(amount) * unit.sizeS);
}
