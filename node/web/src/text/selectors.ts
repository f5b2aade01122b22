// Requirements for labels, in the short form that the API and the `holm` command read.

import type { Requirement } from '../api/types';

function termOf({ key, operator, values = [] }: Requirement): string {
  const isSingle = values.length === 1 && !/[=<>!]/.test(values.join());
  return {
    In: isSingle ? `${key}=${values}` : `${key} in (${values})`,
    NotIn: isSingle ? `${key}!=${values}` : `${key} notin (${values})`,
    Exists: key,
    DoesNotExist: `!${key}`,
    Gt: `${key}>${values}`,
    Lt: `${key}<${values}`,
  }[operator];
}

export function selectorText(requirements: Requirement[] = []): string {
  return requirements.map(termOf).join(', ');
}

/** Splits at the commas outside parentheses. An empty term stays for the API to refuse, so a typo cannot lift a limit. */
export function selectorTerms(text: string): string[] {
  return text.trim() ? text.split(/,(?![^(]*\))/).map((term) => term.trim()) : [];
}
