import { write, writeSync } from 'node:fs';
import { onceEach } from '../util/once-each.ts';
import { printable } from './output/escape.ts';

/** Text for stderr that is queued until the write in progress has completed. */
let buffered = '';
let isWriting = false;
const flushListeners: (() => void)[] = [];

/** Prints one line. Names and error texts may contain any character, so control characters are escaped. */
export function printMessage(message: string): void {
  printLines([message]);
}

/** Like {@link printMessage}, for a message of several lines. */
export function printLines(lines: readonly string[]): void {
  writeError(`leasehold: ${lines.map(printable).join('\n')}\n`);
}

/** Prints an API server warning like kubectl does. Each distinct warning is printed once. */
export const printApiWarning = onceEach((text) => writeError(`Warning: ${printable(text)}\n`));

/**
 * Writes to stderr without blocking. A full pipe, or a terminal paused with Ctrl-S, must not delay Lease renewals. Does
 * not use `process.stderr`, because that would change the blocking mode of the pipe. The child command writes to the
 * same pipe.
 */
export function writeError(text: string): void {
  buffered += text;
  if (!isWriting) writeBuffered();
}

/** Resolves when all text is written. */
export function flushStderr(): Promise<void> {
  return isWriting ? new Promise((resolve) => flushListeners.push(resolve)) : Promise.resolve();
}

/**
 * Writes the buffered text to stderr. After each write, this function is called again for any new text. Write errors,
 * such as a closed stderr, are ignored.
 */
function writeBuffered(): void {
  const text = buffered;
  buffered = '';
  isWriting = text !== '';
  if (isWriting) write(2, text, writeBuffered);
  else for (const listener of flushListeners.splice(0)) listener();
}

process.on('exit', () => {
  // Flush the buffer before the process exits. Node completes a write that is already in progress.
  try {
    writeSync(2, buffered);
  } catch {
    // stderr is closed, so the text is dropped.
  }
});
