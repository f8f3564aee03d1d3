import { EXIT, exitCodeOfSignal } from '../exit-codes.ts';
import { printMessage } from '../stderr.ts';

/**
 * Resolves when the most recent write to stdout has completed. Writes complete in order, so all earlier writes are then
 * complete too.
 */
let lastWrite: Promise<void> = Promise.resolve();

/** Resolves when stdout is flushed. A pipe buffers only 64 KiB, and exiting earlier would drop the rest. */
export function flushStdout(): Promise<void> {
  return lastWrite;
}

/**
 * Writes to stdout, and resolves when the write is complete. The program can then exit without losing output. If the
 * reader has closed the pipe, as with `| head`, the program exits as if killed by SIGPIPE.
 */
export function print(text: string): Promise<void> {
  if (process.stdout.listenerCount('error') === 0) process.stdout.on('error', exitOnWriteError);
  lastWrite = new Promise((resolve) => {
    process.stdout.write(text, (error) => {
      if (error) exitOnWriteError(error);
      resolve();
    });
  });
  return lastWrite;
}

const BATCH_LINES = 500;

/** Prints lines in batches as they are generated, because there may be ten thousand. */
export async function printLines(lines: Iterable<string>): Promise<void> {
  let batch: string[] = [];
  for (const line of lines) {
    if (batch.push(line) < BATCH_LINES) continue;
    await print(`${batch.join('\n')}\n`);
    batch = [];
  }
  if (batch.length > 0) await print(`${batch.join('\n')}\n`);
}

function exitOnWriteError(error: NodeJS.ErrnoException): never {
  if (error.code === 'EPIPE') process.exit(exitCodeOfSignal('SIGPIPE'));
  printMessage(`cannot write the output: ${error.message}`);
  process.exit(EXIT.internal);
}
