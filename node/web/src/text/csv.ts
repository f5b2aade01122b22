// Tables for spreadsheets. Anyone who can reach a node can put text into the audit log, so no text may become a formula.

/** Where Excel splits at semicolons, it ignores our quotes, so a cell can also begin inside a value. */
const FORMULA_START = /(^|[;\t\r\n])(?=[\s"]*[=+\-@＝＋－＠])|^(?=[\t\r\n])/g;

function field(value: string): string {
  return `"${value.replace(FORMULA_START, "$1'").replaceAll('"', '""')}"`;
}

/** Excel reads a file as UTF-8 only if it begins with a byte order mark. */
export function csv(rows: string[][]): string {
  return `\ufeff${rows.map((row) => `${row.map(field).join(',')}\r\n`).join('')}`;
}
