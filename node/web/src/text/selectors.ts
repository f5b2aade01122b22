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

function meets({ key, operator, values = [] }: Requirement, labels: Record<string, string>): boolean {
  const label = Object.hasOwn(labels, key) ? labels[key] : undefined;
  const isListed = label !== undefined && values.includes(label);
  const difference = /^[+-]?\d+$/.test(label ?? '') ? Number(label) - Number(values[0]) : Number.NaN;
  return {
    In: isListed,
    NotIn: !isListed,
    Exists: label !== undefined,
    DoesNotExist: label === undefined,
    Gt: difference > 0,
    Lt: difference < 0,
  }[operator];
}

/** As in the daemon, `NotIn` holds for a missing label, and comparisons hold only for integers. */
export function meetsAll(requirements: Requirement[], labels: Record<string, string> = {}): boolean {
  return requirements.every((requirement) => meets(requirement, labels));
}
