import { isError, LeaseholdError, textOf, type LeaseholdErrorCode } from './errors.ts';
import type { LeaseholdEvent } from './events.ts';

/** The unquoted words of a command. The CLI quotes them, and adds its connection flags to leasehold and kubectl. */
export type Command = readonly ['leasehold' | 'kubectl' | 'terraform' | 'tofu', ...string[]];

/** A text of the library, with the command that it suggests as data. */
export interface Message {
  /** What applications get, in an error or an event. */
  readonly text: string;
  /** What the CLI prints instead: `intro`, a colon, and the command for its own cluster. */
  readonly suggestion?: { readonly intro: string; readonly command: Command } | undefined;
}

/** Kept beside the errors and events, so that their public fields and printed forms stay the same. */
const messages = new WeakMap<Error | LeaseholdEvent, Message>();

/** A message that ends with a command. */
export function suggesting(intro: string, command: Command): Message {
  return { text: `${intro}: ${command.join(' ')}`, suggestion: { intro, command } };
}

export function prefixed(prefix: string, { text, suggestion }: Message): Message {
  return {
    text: prefix + text,
    suggestion: suggestion && { ...suggestion, intro: prefix + suggestion.intro },
  };
}

export function errorWithMessage(
  code: LeaseholdErrorCode,
  message: Message,
  options?: ErrorOptions,
): LeaseholdError {
  const error = new LeaseholdError(code, message.text, options);
  messages.set(error, message);
  return error;
}

/** Records the message from which the event has its `why` or `error`. */
export function eventWithMessage(event: LeaseholdEvent, message: Message): LeaseholdEvent {
  messages.set(event, message);
  return event;
}

export function messageOfError(error: unknown): Message {
  return (isError(error) ? messages.get(error) : undefined) ?? { text: textOf(error) };
}

export function messageOfEvent(
  event: LeaseholdEvent & ({ readonly why: string } | { readonly error: string }),
): Message {
  return messages.get(event) ?? { text: 'why' in event ? event.why : event.error };
}
