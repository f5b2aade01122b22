import { expect, test } from 'vitest';
import { encodeLogin, tokenOf } from './login';

const login = encodeLogin({ endpoints: ['https://10.0.0.1:7460'], fingerprint: 'ab', token: 'holm_secret' });

test('a login with broken lines is accepted', () => {
  expect(tokenOf(` ${login.slice(0, 30)}\r\n${login.slice(30)}\n`)).toBe('holm_secret');
});

test('each wrong input is named', () => {
  expect(() => tokenOf(login.slice(0, -8))).toThrow('This login is incomplete.');
  expect(() => tokenOf('holm-join-1.abc')).toThrow('This is a join token');
  expect(() => tokenOf('password')).toThrow('This is not a valid login.');
});
