// Finds the keys that type a text. A keyboard sends only positions, so they depend on the guest's layout.

/** Keys that are held together, as values of `KeyboardEvent.code`. */
export type Chord = string[];

interface Layout {
  label: string;
  /** The characters of the keys in `ROWS`. */
  plain: string[];
  shifted: string[];
  /** Only the characters on which Linux and Windows agree. */
  altGr?: Record<string, string>;
  /** The accents on dead keys, with their combining marks. */
  dead?: Record<string, string>;
}

function keys(prefix: string, names: string): string[] {
  return [...names].map((name) => prefix + name);
}

const ROWS: string[][] = [
  ['Backquote', ...keys('Digit', '1234567890'), 'Minus', 'Equal'],
  [...keys('Key', 'QWERTYUIOP'), 'BracketLeft', 'BracketRight'],
  [...keys('Key', 'ASDFGHJKL'), 'Semicolon', 'Quote', 'Backslash'],
  [...keys('Key', 'ZXCVBNM'), 'Comma', 'Period', 'Slash', 'IntlBackslash'],
];

const GERMAN: Omit<Layout, 'label'> = {
  plain: ['^1234567890ß´', 'qwertzuiopü+', 'asdfghjklöä#', 'yxcvbnm,.-<'],
  shifted: ['°!"§$%&/()=?`', 'QWERTZUIOPÜ*', "ASDFGHJKLÖÄ'", 'YXCVBNM;:_>'],
  altGr: {
    Digit2: '²',
    Digit3: '³',
    Digit7: '{',
    Digit8: '[',
    Digit9: ']',
    Digit0: '}',
    Minus: '\\',
    KeyQ: '@',
    KeyE: '€',
    BracketRight: '~',
    KeyM: 'µ',
    IntlBackslash: '|',
  },
};

export const LAYOUTS = {
  us: {
    label: 'English (US)',
    plain: ['`1234567890-=', 'qwertyuiop[]', "asdfghjkl;'\\", 'zxcvbnm,./'],
    shifted: ['~!@#$%^&*()_+', 'QWERTYUIOP{}', 'ASDFGHJKL:"|', 'ZXCVBNM<>?'],
  },
  gb: {
    label: 'English (UK)',
    plain: ['`1234567890-=', 'qwertyuiop[]', "asdfghjkl;'#", 'zxcvbnm,./\\'],
    shifted: ['¬!"£$%^&*()_+', 'QWERTYUIOP{}', 'ASDFGHJKL:@~', 'ZXCVBNM<>?|'],
    altGr: { Digit4: '€' },
  },
  de: { label: 'German', ...GERMAN, dead: { '`': '\u0300', '´': '\u0301', '^': '\u0302' } },
  'de-nodeadkeys': { label: 'German (no dead keys)', ...GERMAN },
} satisfies Record<string, Layout>;

export type LayoutName = keyof typeof LAYOUTS;

function tableOf({ plain, shifted, altGr = {}, dead = {} }: Layout): Map<string | undefined, Chord[]> {
  const table = new Map<string | undefined, Chord[]>();
  table
    .set(' ', [['Space']])
    .set('\t', [['Tab']])
    .set('\n', [['Enter']]);
  for (const [row, codes] of ROWS.entries()) {
    for (const [column, code] of codes.entries()) {
      table.set(plain[row]?.[column], [[code]]);
      table.set(shifted[row]?.[column], [['ShiftLeft', code]]);
      table.set(altGr[code], [['AltRight', code]]);
    }
  }
  for (const [accent, mark] of Object.entries(dead)) {
    const before = (next: string): Chord[] => [accent, next].flatMap((one) => table.get(one) ?? []);
    for (const vowel of 'aeiouAEIOU') table.set((vowel + mark).normalize(), before(vowel));
    // After this accent, a space gives an apostrophe on Linux.
    if (accent === '´') table.delete(accent);
    else table.set(accent, before(' '));
  }
  return table;
}

/** The code point identifies characters that are invisible or look like others. */
function nameOf(character: string): string {
  const point = `U+${character.codePointAt(0)?.toString(16).toUpperCase().padStart(4, '0')}`;
  return /[\p{C}\p{M}\p{Z}]/u.test(character) ? point : `${character} (${point})`;
}

export interface Plan {
  /** The chords of each character. Empty if any character is missing. */
  characters: Chord[][];
  /** The names of the characters that the layout lacks. */
  missing: string[];
}

export function planTyping(text: string, layout: LayoutName): Plan {
  const table = tableOf(LAYOUTS[layout]);
  const all = [
    ...text
      .normalize()
      .replace(/^\ufeff/, '')
      .replace(/\r\n?/g, '\n'),
  ];
  const missing = [...new Set(all)].filter((one) => !table.has(one)).map(nameOf);
  return { characters: missing.length > 0 ? [] : all.map((one) => table.get(one) ?? []), missing };
}
