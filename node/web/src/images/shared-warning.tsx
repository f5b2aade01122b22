import type { VNode } from 'preact';

/** Appears before an import, because a large file takes long to import again. */
export function SharedWarning({ project }: { project: string }): VNode | null {
  return project === 'default' ? (
    <p class="warn toned">
      All projects can use an image in the project default. To keep the data of an existing system private, import it
      into another project.
    </p>
  ) : null;
}
