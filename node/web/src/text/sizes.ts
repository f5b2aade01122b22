// Reads sizes by the rules of the `holm` command. All units are binary, and the result is rounded up.

const LEAST_MEMORY_MIB = 16;

/** Returns whole units of `unitBytes`. A bare number counts such units. */
export function parseSize(text: string, unitBytes: number): number | undefined {
  const [, amount, prefix, isBytes] = /^\s*(\d+(?:\.\d+)?)\s*(?:([KMGTP])i?B?|(B|bytes?))?\s*$/i.exec(text) ?? [];
  const factor = prefix ? 1024 ** ('KMGTP'.indexOf(prefix.toUpperCase()) + 1) : isBytes ? 1 : unitBytes;
  const size = Math.ceil((Number(amount) * factor) / unitBytes);
  return Number.isSafeInteger(size) ? size : undefined;
}

export function parseGibibytes(text: string): number | undefined {
  return parseSize(text, 2 ** 30);
}

/** Returns MiB. A VM's memory is an even number of them. */
export function parseMemory(text: string): number | undefined {
  const sizeMib = parseSize(text, 2 ** 20);
  return sizeMib !== undefined && sizeMib >= LEAST_MEMORY_MIB ? sizeMib + (sizeMib % 2) : undefined;
}

/** An empty text is left to the browser's check for required fields. */
export function sizeError(text: string): string | undefined {
  if (text.trim() === '' || parseSize(text, 1) !== undefined) return undefined;
  return text.includes(',') ? 'Use a decimal point, as in `1.5G`.' : 'Write a size such as `512M` or `4G`.';
}

export function memoryError(text: string): string | undefined {
  if (text.trim() === '' || parseMemory(text)) return undefined;
  const hint = Number(text) > 0 ? ` For GiB, write \`${text.trim()}G\`.` : '';
  return sizeError(text) ?? `A VM needs at least ${LEAST_MEMORY_MIB} MiB.${hint}`;
}
