import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { holm, inCell, quote } from './command';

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

test('commands for a cell name it, and their values stay unchanged', () => {
  expect(inCell("holm vm set a --description 'x\nholm y' && holm check\nholm cell list", 'b')).toBe(
    "holm --in-cell b vm set a --description 'x\nholm y' && holm --in-cell b check\nholm cell list",
  );
});
