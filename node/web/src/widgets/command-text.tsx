import type { VNode } from 'preact';

/** Lines break between the words of a command, and within a word only if it is longer than the line. */
export function CommandText({ text }: { text: string }): VNode {
  return (
    <>
      {text.split(/(\s+)/).map((part, index) =>
        index % 2 === 1 ? (
          part
        ) : (
          <span key={index} class="word">
            {part}
          </span>
        ),
      )}
    </>
  );
}
