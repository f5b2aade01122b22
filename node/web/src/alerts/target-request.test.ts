import { expect, test } from 'vitest';
import { commandOf, type Draft, draftOf, requestOf } from './target-request';

const draft: Draft = {
  ...draftOf(),
  name: 'ops',
  url: 'https://ann:secret@example.com/secret',
  format: 'slack',
  token: 'secret',
  to: 'a@example.com; b@example.com,',
  server: 'mail.example.com',
  user: 'ann',
  password: ' secret ',
};

test('commands contain no secrets', () => {
  expect(commandOf(requestOf(draft, true))).toBe(
    'holm alert target create ops --replace --webhook URL --format slack --token-file FILE',
  );
  expect(commandOf(requestOf({ ...draft, kind: 'email' }, false))).toBe(
    'holm alert target create ops --email a@example.com,b@example.com --smtp mail.example.com --user ann --password-file FILE',
  );
});

test('a request leaves out the fields that the form hides', () => {
  expect(requestOf({ ...draft, kind: 'email', user: '' }, false)).toEqual({
    name: 'ops',
    replace: false,
    to: ['a@example.com', 'b@example.com'],
    server: 'mail.example.com',
  });
});
