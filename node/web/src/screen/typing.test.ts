import { expect, test } from 'vitest';
import { planTyping } from './layouts';
import { type Keyboard, typeCharacters } from './typing';

test.each(['cancelled', 'closed'] as const)('typing ends after a whole character when %s', async (cause) => {
  const ends = { cancelled: new AbortController(), closed: new AbortController() };
  const pressed: string[] = [];
  const keyboard: Keyboard = {
    closed: ends.closed.signal,
    press: (chord) => {
      pressed.push(...chord);
      if (chord.includes('Equal')) ends[cause].abort();
    },
  };
  const { characters } = planTyping('aéb', 'de');
  expect(await typeCharacters(keyboard, characters, () => {}, ends.cancelled.signal)).toBe(2);
  expect(pressed).toEqual(['KeyA', 'Equal', 'KeyE']);
});
