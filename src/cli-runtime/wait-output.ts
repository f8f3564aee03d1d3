import type { LeaseholdEvent } from '../util/events.ts';
import { messageText } from './output/command-line.ts';
import { printMessage } from './stderr.ts';
import type { Message } from '../util/message.ts';

/** Whether a waiter, or a single try, has found a session that seems dead. The wait may then last for a whole TTL. */
export function isSilence({ type }: LeaseholdEvent): boolean {
  return type === 'holder-silent' || type === 'session-silent';
}

export function printWait(lock: string, cause: Message | undefined): void {
  if (cause !== undefined) printMessage(`waiting for lock ${lock}: ${messageText(cause)}`);
}
