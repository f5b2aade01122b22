// Builds the `holm` command lines that forms show. They must be safe to paste into a POSIX shell.

export function quote(word: string): string {
  return /^[\w@%+:,./-][\w@%+=:,./-]*$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}

type OptionValue = string | number | boolean | null | undefined | string[];

/** Options that are false, empty or absent are left out, and so is `--project default`. A list repeats its option. */
export function holm(verb: string, operands: string[] = [], options: Record<string, OptionValue> = {}): string {
  const flags = Object.entries(options).flatMap(([name, value]) => {
    if (value === true) return [`--${name}`];
    if (value === false || value === '' || (name === 'project' && value === 'default')) return [];
    // The parser would take a separate value that begins with a dash for another option.
    return [value ?? []]
      .flat()
      .map((one) => `--${name}${String(one).startsWith('-') ? '=' : ' '}${quote(String(one))}`);
  });
  const words = operands.map(quote);
  const hasDash = operands.some((operand) => operand.startsWith('-'));
  return ['holm', verb, ...(hasDash ? [...flags, '--', ...words] : [...words, ...flags])].join(' ');
}

/** These run on the top or on the user's machine, or already name their cell. */
const NOT_IN_CELL =
  /^(--(in-cell|version|help)|login|logout|context|rollout|cell (?!top|join|leave|reconnect)|quota lend|vm move|image push|backup recover|support-bundle --local)/;

/** Adds `--in-cell` to each `holm` command of a script. Quoted values stay as they are. */
export function inCell(script: string, cell: string): string {
  return script.replace(/\\.|'[^']*'|(?<=^|[&|;] )holm /gm, (found: string, at: number) =>
    found === 'holm ' && !NOT_IN_CELL.test(script.slice(at + found.length)) ? `holm --in-cell ${cell} ` : found,
  );
}
