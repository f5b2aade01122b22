/**
 * Removes the start of `live` that repeats the end of `log`.
 * The socket opens before the log is read so that no output is lost. Output in between is then in both.
 */
export function withoutOverlap(log: Uint8Array, live: Uint8Array): Uint8Array {
  for (let length = Math.min(log.length, live.length); length > 0; length -= 1) {
    const tail = log.subarray(log.length - length);
    if (tail.every((byte, index) => byte === live[index])) return live.subarray(length);
  }
  return live;
}

/** Removes colours and cursor movements from a console log. */
export function plainText(log: string): string {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: Terminal sequences consist of control characters.
  return log.replace(/\x1b\[[0-?]*[ -/]*[@-~]|\x1b\][^\x07\x1b]*(?:\x07|\x1b\\)|[\x00-\x08\x0b-\x1f]/g, '');
}
