// Exact durations, in a form that the `holm` command also accepts.

const UNITS = [
  { name: 'd', spelling: /^d(ays?)?$/i, sizeS: 86_400 },
  { name: 'h', spelling: /^h(ours?)?$/i, sizeS: 3600 },
  { name: 'min', spelling: /^m(in|inutes?)?$/i, sizeS: 60 },
  { name: 's', spelling: /^s(ec|econds?)?$/i, sizeS: 1 },
];

/** Uses the largest unit that gives a whole number, as in `90 min`. */
export function exactDuration(seconds: number): string {
  const unit = UNITS.find(({ sizeS }) => seconds >= sizeS && seconds % sizeS === 0);
  return unit ? `${seconds / unit.sizeS} ${unit.name}` : `${seconds} s`;
}

/** Reads a duration such as `15s` or `1.5 days`. The unit is required except for 0, because `2` is ambiguous. */
export function parseSeconds(text: string): number | undefined {
  if (text.trim() === '0') return 0;
  const [, amount, name = ''] = /^\s*(\d+(?:\.\d+)?)\s*([a-z]+)\s*$/i.exec(text) ?? [];
  const unit = UNITS.find(({ spelling }) => spelling.test(name));
  return unit && Math.round(Number(amount) * unit.sizeS);
}
