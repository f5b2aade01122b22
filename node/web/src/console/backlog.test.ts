import { expect, test } from 'vitest';
import { plainText, withoutOverlap } from './backlog';

function fresh(log: string, live: string): string {
  return Buffer.from(withoutOverlap(Buffer.from(log), Buffer.from(live))).toString();
}

test('output that is in the log is not shown again', () => {
  expect([fresh('boot\nlog', 'login: '), fresh('boot\n', 'login: '), fresh('', 'a')]).toEqual(['in: ', 'login: ', 'a']);
});

test('a log loses its terminal sequences', () => {
  expect(plainText('\x1b[1;32mOK\x1b[0m\r\n\x1b]0;title\x07done')).toBe('OK\ndone');
});
