import type { VNode } from 'preact';
import { advised } from '../session/advice';
import type { Folded } from '../text/repeats';
import { age, moment } from '../text/units';
import { CommandText } from './command-text';

/** Shows a message as it is. The parts between backquotes become code. */
export function Prose({ text }: { text: string }): VNode {
  const shown = (part: string, index: number): VNode | string =>
    index % 2 === 0 ? (
      part
    ) : (
      <code>
        <CommandText text={advised(part)} />
      </code>
    );
  return <>{text.split(/`([^`]+)`/).map(shown)}</>;
}

export function Time({ at }: { at: string }): VNode {
  return <time dateTime={at}>{moment(at)}</time>;
}

/** The time of an entry that can stand for several equal ones. */
export function Times({ latest, earliest, times }: Folded<{ at: string }>): VNode {
  return (
    <>
      <Time at={latest.at} />
      {times > 1 && (
        <p class="muted">
          {times} times since <Time at={earliest.at} />
        </p>
      )}
    </>
  );
}

/** Shows how long ago something happened. */
export function Age({ at }: { at: string }): VNode {
  return (
    <time dateTime={at} title={moment(at)}>
      {age(at)}
    </time>
  );
}
