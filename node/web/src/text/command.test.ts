import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { holm, quote } from './command';

test.each(['', 'a b', "it's", '$HOME', '`id`', 'a;b', '*', '~', '=x', 'a\nb', '"\\', '#', '{a,b}', 'grüß'])(
  'a shell reads %j back unchanged',
  (word) => {
    expect(execFileSync('bash', ['-c', `printf '[%s]' ${quote(word)}`], { encoding: 'utf8' })).toBe(`[${word}]`);
  },
);

test('absent options and the default project are left out', () => {
  expect(holm('vm stop', ['web'], { force: false, node: '', cell: null, project: 'default' })).toBe('holm vm stop web');
});

test('a list repeats its option and keeps an empty value', () => {
  expect(holm('vm set', ['web'], { tag: ['a', 'b'], description: [''] })).toBe(
    "holm vm set web --tag a --tag b --description ''",
  );
});

test('values that begin with a dash are not read as options', () => {
  expect(holm('vm set', ['-x'], { description: '--protect' })).toBe('holm vm set --description=--protect -- -x');
});
