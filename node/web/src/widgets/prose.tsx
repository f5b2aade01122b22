import type { VNode } from 'preact';
import { moment } from '../text/units';

/** Messages of the API begin in lower case. Only common words are capitalised, because a name must stay as it is. */
const OPENING_WORD =
  /^(the|this|these|there|no|all|every|cannot|run|to|try|use|if|check|choose|ask|wait|give|add|any|create|change|remove|free|waiting|placed) /;

/** Shows a message as text, with the parts between backquotes as code. */
export function Prose({ text }: { text: string }): VNode {
  const sentence = OPENING_WORD.test(text) ? text.charAt(0).toUpperCase() + text.slice(1) : text;
  return (
    <>{sentence.split(/`([^`]+)`/).map((part, index) => (index % 2 === 1 ? <code key={part}>{part}</code> : part))}</>
  );
}

export function Time({ at }: { at: string }): VNode {
  return <time dateTime={at}>{moment(at)}</time>;
}
