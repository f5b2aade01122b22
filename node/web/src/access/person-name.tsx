import type { VNode } from 'preact';

/** A display name can be written from right to left, which must not reorder the text around it. */
export function PersonName({ name, display_name }: { name: string; display_name?: string | null }): VNode {
  return (
    <>
      <span class="name">{name}</span> {display_name && <bdi>{display_name}</bdi>}
    </>
  );
}
