import { EXIT, exitCodeOfSignal } from '../exit-codes.ts';
import { say } from '../stderr.ts';

/** The last write to stdout, which ends after all others. */
let last: Promise<void> = Promise.resolve();

/** Resolves when stdout has taken everything. A pipe takes 64 KiB at once, and the exit of the program drops the rest. */
export function printed(): Promise<void> {
  return last;
}

/**
 * Writes to stdout and resolves when that is done, so that the program may exit at once. If nobody
 * reads stdout any more, as with `| head`, it ends the program as SIGPIPE would.
 */
export function print(text: string): Promise<void> {
  if (process.stdout.listenerCount('error') === 0) process.stdout.on('error', endWithReader);
  last = new Promise((resolve) => {
    process.stdout.write(text, (error) => {
      if (error) endWithReader(error);
      resolve();
    });
  });
  return last;
}

const LINES_AT_ONCE = 500;

/** Prints lines while they are generated, as there may be ten thousand. */
export async function printLines(lines: Iterable<string>): Promise<void> {
  let batch: string[] = [];
  for (const line of lines) {
    if (batch.push(line) < LINES_AT_ONCE) continue;
    await print(`${batch.join('\n')}\n`);
    batch = [];
  }
  if (batch.length > 0) await print(`${batch.join('\n')}\n`);
}

function endWithReader(error: NodeJS.ErrnoException): never {
  if (error.code === 'EPIPE') process.exit(exitCodeOfSignal('SIGPIPE'));
  say(`cannot write the output: ${error.message}`);
  process.exit(EXIT.internal);
}
