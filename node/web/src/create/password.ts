// The console password is hashed in the browser, so the cluster never receives it.

/** The time for the hash grows with the length. */
const MAX_BYTES = 72;
/** The same as in the `holm` command. */
const ROUNDS = 100_000;

export function passwordError(password: string): string | undefined {
  if (/\p{Cc}/u.test(password)) return 'A console cannot take tabs or other control characters.';
  return new TextEncoder().encode(password).length > MAX_BYTES ? `Use at most ${MAX_BYTES} bytes.` : undefined;
}

export async function hashPassword(password: string): Promise<string> {
  const { randomSalt, sha512Crypt } = await import('./sha512-crypt');
  return sha512Crypt(password, randomSalt(), ROUNDS);
}
