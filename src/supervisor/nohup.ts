/** Node resets an ignored SIGHUP at its start, and again for each child. This module restores the effect of `nohup`. */
import { existsSync, fstatSync, readSync, statSync } from 'node:fs';
import { basename } from 'node:path';
import { isatty } from 'node:tty';
import { environmentOf, ignoresSignal, liveProcess } from './procfs.ts';

const NOHUP = '/usr/bin/nohup';

/** Whether this process was started with SIGHUP ignored, to judge by the traces of `nohup`. */
export function isUnderNohup(): boolean {
  if (isatty(1) || !existsSync(NOHUP)) return false;
  const parent = liveProcess(process.ppid)?.id;
  // bash and zsh set `_` to the program that they start. Other parents pass on their own value.
  const { _: started = '' } = process.env;
  const isInherited = parent !== undefined && environmentOf(parent).includes(`_=${started}`);
  return (
    (basename(started) === 'nohup' && !isInherited) ||
    (parent !== undefined && ignoresSignal(parent, 'SIGHUP')) ||
    hasUnreadableInput()
  );
}

/** Returns a command line that runs the command with SIGHUP ignored, in the same process. */
export function withNohup(words: readonly string[]): string[] {
  return [NOHUP, ...words];
}

/** GNU nohup replaces a terminal on stdin with a `/dev/null` that is open only for writing. */
function hasUnreadableInput(): boolean {
  try {
    const input = fstatSync(0);
    if (input.isCharacterDevice() && input.rdev === statSync('/dev/null').rdev) {
      readSync(0, Buffer.alloc(1));
    }
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EBADF';
  }
}
