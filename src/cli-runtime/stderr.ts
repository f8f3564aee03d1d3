import { write, writeSync } from 'node:fs';
import { onceEach } from '../util/once-each.ts';
import { toType } from './invocation.ts';

/** Text to write after the current write. */
let waiting = '';
let isWriting = false;

export function say(message: string): void {
  writeError(`leasehold: ${toType(message)}\n`);
}

/** Prints a warning of the API server as kubectl does, and each one once. */
export const sayWarning = onceEach((text) => writeError(`Warning: ${text}\n`));

/**
 * Writes to stderr without waiting for it. A terminal that was stopped by Ctrl-S, or a pipe that nobody reads, must
 * not delay renewals. `process.stderr` would change the mode of a pipe that the command shares.
 */
export function writeError(text: string): void {
  waiting += text;
  if (!isWriting) writeWaiting();
}

/** Called with an error if nobody reads stderr any more. That is ignored. */
function writeWaiting(): void {
  const text = waiting;
  waiting = '';
  isWriting = text !== '';
  if (isWriting) write(2, text, writeWaiting);
}

process.on('exit', () => {
  // Node finishes the current write itself.
  try {
    writeSync(2, waiting);
  } catch {
    // Nobody reads stderr any more.
  }
});
