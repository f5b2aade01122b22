import { pause } from '../api/transport';
import type { Chord } from './layouts';

/** Firmware takes 32 ms for a key. Faster typing would fill a queue on the node, which cannot be cancelled. */
const KEY_MS = 35;

export interface Keyboard {
  /** Presses the keys in order, and releases them at once, so that the guest never repeats one. */
  press: (chord: Chord) => void;
  closed: AbortSignal;
}

/** Returns the number of characters that were sent. It never stops between a dead key and its letter. */
export async function typeCharacters(
  keyboard: Keyboard,
  characters: Chord[][],
  onProgress: (sent: number) => void,
  cancelled: AbortSignal,
): Promise<number> {
  const signal = AbortSignal.any([cancelled, keyboard.closed]);
  for (const [sent, chords] of characters.entries()) {
    if (signal.aborted) return sent;
    for (const chord of chords) keyboard.press(chord);
    onProgress(sent + 1);
    await pause(KEY_MS * chords.flat().length, signal);
  }
  return characters.length;
}
