// Reads rates by the rules of the `holm` command.

import { parseSize } from './sizes';

/** Returns bytes per second. A rate counts bytes unless its unit names bits. */
export function parseRate(text: string): number | undefined {
  const [, amount, prefix] = /^\s*(\d+(?:\.\d+)?)\s*([kKmMgG])?(?:[bB]it(?:\/s)?|bps)\s*$/.exec(text) ?? [];
  if (ambiguity(text)) return undefined;
  if (!amount) return parseSize(text.replace(/\/s\s*$/, ''), 1);
  const bits = Math.round(Number(amount) * 1000 ** (prefix ? 'KMG'.indexOf(prefix.toUpperCase()) + 1 : 0));
  return bits > 0 && Number.isSafeInteger(bits) ? Math.ceil(bits / 8) : undefined;
}

export function rateError(text: string): string | undefined {
  if (text.trim() === '' || parseRate(text) !== undefined) return undefined;
  return ambiguity(text) ?? 'Write a rate such as `500K`, `1.5M` or `10Mbit`.';
}

function ambiguity(text: string): string | undefined {
  const [, amount, letter] = /^\s*(\d+(?:\.\d+)?)\s*([kKmMgG])b(?:\/s)?\s*$/.exec(text) ?? [];
  const prefix = letter?.toUpperCase();
  return prefix && `This can mean bits or bytes. Write \`${amount}${prefix}bit\` or \`${amount}${prefix}\`.`;
}
