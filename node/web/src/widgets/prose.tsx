import { type ComponentChildren, createContext, type VNode } from 'preact';
import { useContext } from 'preact/hooks';
import { isVmListComplete, vmStore } from '../live/vm-store';
import { may, session } from '../session/session';
import { href } from '../shell/router';
import { type Place, placeOf } from '../text/command-links';
import { className, plainWords } from '../text/plain-words';
import { age, moment } from '../text/units';
import { CommandText } from './command-text';

/** Messages of the API begin in lower case. Only common words are capitalised, because a name must stay as it is. */
const OPENING_WORD =
  /^(a|the|this|these|there|no|all|every|cannot|run|to|try|use|if|check|choose|ask|wait|give|add|any|create|change|remove|free|waiting|placed) /;

interface Subject {
  /** The VM that `NAME` stands for in a command. */
  vm?: string;
  /** The commands in a cell's message are meant for that cell, so they get no links. */
  isInCell?: boolean;
}

/** What the messages in a part of the page are about. */
export const MessageSubject = createContext<Subject>({});

/** A name in a message does not state its project, so it counts only if one VM has it. */
function idOfVm(name: string): string | undefined {
  const found = vmStore.peek().data?.filter((vm) => vm.name === name || `${vm.project}/${vm.name}` === name);
  return found?.length === 1 && vmStore.peek().isComplete ? found[0]?.id : undefined;
}

function plain(text: string): string {
  return plainWords(text, (id) => vmStore.peek().data?.find((vm) => vm.id === id)?.name);
}

function allowedPlace(code: string | undefined): Place | undefined {
  const place = code && session.peek().state === 'signed-in' ? placeOf(code, idOfVm) : undefined;
  return place?.requires && !may(place.requires) ? undefined : place;
}

/** Shows a message as text. The parts between backquotes become code, or a link if the page can do their work. */
export function Prose({ text }: { text: string }): VNode {
  // The links to VMs appear when their list has arrived.
  if (text.includes('`holm ')) void isVmListComplete.value;
  const sentence = OPENING_WORD.test(text) ? text.charAt(0).toUpperCase() + text.slice(1) : text;
  const parts = sentence.split(/`([^`]+)`/);
  const { vm = 'NAME', isInCell } = useContext(MessageSubject);
  const places = parts.map((part, index) =>
    index % 2 === 1 && !isInCell ? allowedPlace(part.replace(/(?<=^holm vm (?:set|explain) )NAME\b/, vm)) : undefined,
  );
  const shown = (part: string, index: number): VNode | string => {
    const place = places[index];
    if (place) {
      return (
        <a class="inline" href={href(place.path, { do: place.form, on: place.target })}>
          {place.label}
        </a>
      );
    }
    if (index % 2 === 0)
      return plain(places[index + 1] ? part.replace(/\brun $/, 'open ').replace(/\bRun $/, 'Open ') : part);
    return className(part) === part ? (
      <code>
        <CommandText text={part} />
      </code>
    ) : (
      className(part)
    );
  };
  return <>{parts.map(shown)}</>;
}

export function Time({ at }: { at: string }): VNode {
  return <time dateTime={at}>{moment(at)}</time>;
}

/** Shows how long ago something happened. */
export function Age({ at }: { at: string }): VNode {
  return (
    <time dateTime={at} title={moment(at)}>
      {age(at)}
    </time>
  );
}

/** Marks its content as the messages of a cell. */
export function FromCell({ children }: { children: ComponentChildren }): VNode {
  return <MessageSubject.Provider value={{ isInCell: true }}>{children}</MessageSubject.Provider>;
}
