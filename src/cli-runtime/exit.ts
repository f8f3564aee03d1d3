import { closeSync, fstatSync, openSync } from 'node:fs';
import { exitCodeOfSignal } from './exit-codes.ts';

/** The signals of Ctrl-C and Ctrl-\. */
export type KeyboardSignal = 'SIGINT' | 'SIGQUIT';

let isInterrupted = false;
let missedSignal: KeyboardSignal | undefined;

/**
 * Records that SIGINT has ended this process's work or its command. {@link exit} then dies of SIGINT instead of exiting
 * with 130. A shell takes any exit code to mean that the program has handled Ctrl-C, and runs its next step.
 */
export function markInterrupted(): void {
  isInterrupted = true;
}

/**
 * Makes {@link exit} send a signal of the terminal to our process group, which has missed it because the command had
 * the terminal. An earlier signal would end the calling script, and the user's shell would take the terminal back.
 */
export function signalGroupAtExit(signal: KeyboardSignal): void {
  missedSignal = signal;
}

/** Exits, and leaves the terminal and the caller as a command without leasehold would. */
export function exit(code = process.exitCode): never {
  // This listener runs last, after the one that flushes stderr.
  if (process.platform !== 'win32') process.once('exit', beforeExit);
  process.exit(code);
}

function beforeExit(code: number): void {
  keepTerminalModes();
  if (missedSignal) process.kill(0, missedSignal);
  if (!isInterrupted || code !== exitCodeOfSignal('SIGINT')) return;
  process.removeAllListeners('SIGINT');
  // PID 1 survives this signal, and exits with the code.
  process.kill(process.pid, 'SIGINT');
}

/**
 * At its exit, Node restores the modes that the terminal had at its start, which may be those of a pager that has quit
 * since. It skips a descriptor that refers to another file by then.
 */
function keepTerminalModes(): void {
  for (const fd of [0, 1, 2]) {
    try {
      if (!fstatSync(fd).isCharacterDevice()) continue;
      closeSync(fd);
      openSync('/dev/null', 'r+');
    } catch {
      // Node also skips a closed descriptor.
    }
  }
}
