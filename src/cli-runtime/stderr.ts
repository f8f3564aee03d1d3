import { write, writeSync } from 'node:fs';
import { onceEach } from '../util/once-each.ts';
import { toType } from './invocation.ts';

/** Text to write after the current write. */
let waiting = '';
let isWriting = false;

export function say(message: string): void {
  writeError(`leasehold: ${toType(message)}\n`);
}

/** Prints an API server warning like kubectl does. Each distinct warning is printed once. */
export const sayWarning = onceEach((text) => writeError(`Warning: ${text}\n`));

/**
 * Writes to stderr without blocking. A terminal stopped by Ctrl-S, or a full pipe, must not delay renewals.
 * `process.stderr` is avoided because it would change the blocking mode of a pipe that the child command shares.
 */
export function writeError(text: string): void {
  waiting += text;
  if (!isWriting) writeWaiting();
}

/** Writes the buffered text. As the callback of `write`, it ignores errors, such as a closed stderr. */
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
    // stderr is closed, so the text is dropped.
  }
});
