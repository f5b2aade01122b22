import { expect, test } from 'vitest';
import { csv } from './csv';

test('a file has a byte order mark, quotes and CRLF', () => {
  expect(
    csv([
      ['özlem', '王, "伟"'],
      ['a-b', ''],
    ]),
  ).toBe('\ufeff"özlem","王, ""伟"""\r\n"a-b",""\r\n');
});

test.each(['=1+1', '+1', '-1', '@SUM(A1)', '\tx', '\rx', ' =1', '＝1'])('%j does not begin a formula', (text) => {
  expect(csv([[text]])).toBe(`\ufeff"'${text}"\r\n`);
});

test('a formula after a semicolon or a line break is also text', () => {
  expect(csv([['a;=1\n@b']])).toBe(`\ufeff"a;'=1\n'@b"\r\n`);
});
