import { write, writeSync } from 'node:fs';
import { onceEach } from '../util/once-each.ts';
import { withProgramName } from './invocation.ts';

/** Text to write after the current write. */
let buffered = '';
let isWriting = false;

export function printMessage(message: string): void {
  writeError(`leasehold: ${withProgramName(message)}\n`);
}

/** Prints an API server warning like kubectl does. Each distinct warning is printed once. */
export const printApiWarning = onceEach((text) => writeError(`Warning: ${text}\n`));

/**
 * Writes to stderr without blocking. A terminal stopped by Ctrl-S, or a full pipe, must not delay renewals.
 * `process.stderr` is avoided because it would change the blocking mode of a pipe that the child command shares.
 */
export function writeError(text: string): void {
  buffered += text;
  if (!isWriting) writeBuffered();
}

/** Writes the buffered text. As the callback of `write`, it ignores errors, such as a closed stderr. */
function writeBuffered(): void {
  const text = buffered;
  buffered = '';
  isWriting = text !== '';
  if (isWriting) write(2, text, writeBuffered);
}

process.on('exit', () => {
  // Node finishes the current write itself.
  try {
    writeSync(2, buffered);
  } catch {
    // stderr is closed, so the text is dropped.
  }
});
