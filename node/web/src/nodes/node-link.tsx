import type { VNode } from 'preact';
import { may } from '../session/session';
import { href } from '../shell/router';

/** A node's name, as a link if the user can open its page. The nodes of a cell have no page on the top. */
export function NodeLink({ name, cell }: { name: string; cell?: string | null }): VNode {
  return may('GET /v1/nodes') && !cell ? (
    <a class="name" href={href(['nodes', name])}>
      {name}
    </a>
  ) : (
    <span class="name">{name}</span>
  );
}
