const UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];
const numbers = new Intl.NumberFormat('en', { maximumFractionDigits: 1 });
/** Created on first use, because the browser then loads its calendars and time zones, which would delay the first view. */
let moments: Intl.DateTimeFormat | undefined;

export function number(value: number): string {
  return numbers.format(value);
}

export function count(amount: number, singular: string, plural = `${singular}s`): string {
  return `${number(amount)} ${amount === 1 ? singular : plural}`;
}

export function bytes(amount: number): string {
  const power = Math.min(Math.max(0, Math.floor(Math.log2(amount) / 10)), UNITS.length - 1);
  return `${number(amount / 1024 ** power)} ${UNITS[power]}`;
}

export function mebibytes(amount: number): string {
  return bytes(amount * 2 ** 20);
}

export function gibibytes(amount: number): string {
  return bytes(amount * 2 ** 30);
}

/** The exact size as the `holm` command takes it. */
export function sizeArgument(sizeMib: number): string {
  return sizeMib % 1024 === 0 ? `${sizeMib / 1024}G` : `${sizeMib}M`;
}

export function duration(ms: number): string {
  if (ms < 1000) return `${Math.round(ms)} ms`;
  if (ms < 90_000) return `${Math.round(ms / 1000)} s`;
  if (ms < 90 * 60_000) return `${Math.round(ms / 60_000)} min`;
  if (ms < 48 * 3_600_000) return `${Math.round(ms / 3_600_000)} h`;
  return `${Math.round(ms / 86_400_000)} days`;
}

export function moment(at: string): string {
  moments ??= new Intl.DateTimeFormat(undefined, { dateStyle: 'medium', timeStyle: 'medium' });
  return moments.format(new Date(at));
}

/** Joins the first names, and counts the rest. */
export function listed(names: string[], limit = 8): string {
  const shown = names.slice(0, limit).join(', ');
  return names.length > limit ? `${shown} and ${number(names.length - limit)} more` : shown;
}

/** How long ago something happened, as in `3 h ago`. */
export function age(at: string): string {
  const ms = Date.now() - Date.parse(at);
  return ms < 60_000 ? 'just now' : `${duration(ms)} ago`;
}
