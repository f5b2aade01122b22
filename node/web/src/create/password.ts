// The console password is hashed in the browser, so the cluster never receives it.

/** bcrypt ignores further bytes. */
const MAX_BYTES = 72;
/** The same as in the `holm` command. */
const COST = 10;

export function passwordError(password: string): string | undefined {
  if (/\p{Cc}/u.test(password)) return 'A console cannot take tabs or other control characters.';
  return new TextEncoder().encode(password).length > MAX_BYTES ? `Use at most ${MAX_BYTES} bytes.` : undefined;
}

export async function hashPassword(password: string): Promise<string> {
  return (await import('bcryptjs')).hash(password, COST);
}
