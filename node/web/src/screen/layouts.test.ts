import { expect, test } from 'vitest';
import { LAYOUTS, type LayoutName, planTyping } from './layouts';

const ASCII = String.fromCharCode(...Array.from({ length: 95 }, (_, index) => 32 + index));

test.each(Object.keys(LAYOUTS) as LayoutName[])('%s has distinct keys for all of ASCII', (layout) => {
  expect(new Set(planTyping(ASCII, layout).characters.map(String)).size).toBe(95);
});

test.each<[LayoutName, string, string]>([
  ['us', 'zY@\\^', 'KeyZ ShiftLeft+KeyY ShiftLeft+Digit2 Backslash ShiftLeft+Digit6'],
  ['us', '\ufeffa\r\n\t\r', 'KeyA Enter Tab Enter'],
  ['gb', '@#\\', 'ShiftLeft+Quote Backslash IntlBackslash'],
  ['de', 'zYßÄ-<', 'KeyY ShiftLeft+KeyZ Minus ShiftLeft+Quote Slash IntlBackslash'],
  ['de', '@|\\~€', 'AltRight+KeyQ AltRight+IntlBackslash AltRight+Minus AltRight+BracketRight AltRight+KeyE'],
  ['de', '^a`éÂ', 'Backquote Space KeyA ShiftLeft+Equal Space Equal KeyE Backquote ShiftLeft+KeyA'],
  ['de', 'o\u0308', 'Semicolon'],
  ['de-nodeadkeys', '^`´', 'Backquote ShiftLeft+Equal Equal'],
])('%s types %j', (layout, text, keys) => {
  const chords = planTyping(text, layout).characters.flat();
  expect(chords.map((chord) => chord.join('+')).join(' ')).toBe(keys);
});

test('missing characters are named once, and prevent all typing', () => {
  expect(planTyping('aää\u00a0😀\x1b', 'us')).toEqual({
    characters: [],
    missing: ['ä (U+00E4)', 'U+00A0', '😀 (U+1F600)', 'U+001B'],
  });
  expect(planTyping('é´', 'de').missing).toEqual(['´ (U+00B4)']);
});
