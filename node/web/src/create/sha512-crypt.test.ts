import { expect, test } from 'vitest';
import { sha512Crypt } from './sha512-crypt';

// The digests are those of `openssl passwd -6`.
test.each([
  ['a', 'k.WnCh/iKnSDeQjB.JPRabtKm3DpE8Sn.tgWYLxjnAHu1kjTcIfp7QWV7v66JHn8JqMWzJ.YBVXTFTJKr1D7A/'],
  ['pässwörd€😀', 'bTO2cKUIcp/SPMrZjuxGRaXjeOl07bDzMGqUzsj8n1Pj1i4QyjCtCWXUEzHhxOKdBIYLUDJ0WmGQkxjl5.V231'],
  [
    'xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx',
    'yPERejo6k8E6h3nbe/9krJ584auaiwqZhj3M2ciTv2CNt9nX/gKncJEhVVzEIoH9Ll8uePkWXa2fuaqYGraAm1',
  ],
])('the hash of %s is that of crypt(3)', (password, digest) => {
  expect(sha512Crypt(password, 'abcdefgh12345678', 1000)).toBe(`$6$rounds=1000$abcdefgh12345678$${digest}`);
});
