import { write, writeSync } from 'node:fs';
import { onceEach } from '../util/once-each.ts';
import { withProgramName } from './invocation.ts';

/** Text for stderr that is queued until the write in progress has completed. */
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

/**
 * Writes the buffered text to stderr. It is also the callback of that write, and ignores write errors such as a closed
 * stderr.
 */
function writeBuffered(): void {
  const text = buffered;
  buffered = '';
  isWriting = text !== '';
  if (isWriting) write(2, text, writeBuffered);
}

process.on('exit', () => {
  // Flush the buffer before the process exits. Node completes a write that is already in progress.
  try {
    writeSync(2, buffered);
  } catch {
    // stderr is closed, so the text is dropped.
  }
});
