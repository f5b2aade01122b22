import { write } from '../api/client';
import { Problem } from '../api/problem';

const TTL_S = 3600;

export interface JoinSecret {
  secret: string;
  expiresAt: string;
}

/** The token is valid once, and for one hour. */
export async function createJoinToken(
  purpose: { for_cells?: boolean; replaces?: string; confirm_node_off?: boolean } = {},
): Promise<JoinSecret> {
  const created = await write('post', '/v1/join-tokens', { body: { ttl_s: TTL_S, uses: 1, ...purpose } });
  if (created.token) return { secret: created.token, expiresAt: created.expires_at };
  // Only the first response has the secret, and this was a repeated one.
  await write('delete', '/v1/join-tokens/{token}', { path: { token: created.id } });
  throw new Problem(
    'in_page',
    'The response with the token was lost, so the token was deleted.',
    'Create another one.',
  );
}
