import { notStarted, reasonOf } from '../../cli-runtime/exit-code-of.ts';
import { CRASH_EXIT_CODES, EXIT, exitCodeOfSignal } from '../../cli-runtime/exit-codes.ts';
import { markInterrupted, signalGroupAtExit } from '../../cli-runtime/exit.ts';
import { printMessage } from '../../cli-runtime/stderr.ts';
import type { FromWatchdog } from './watchdog-messages.ts';

/** How the command ended. `unwatched` means that the watchdog process died, so the command had to be terminated. */
export type CommandOutcome =
  | Extract<FromWatchdog, { type: 'failed' | 'ended' | 'terminated' }>
  | { readonly type: 'unwatched' };

/** `killed`: the command had no chance to clean up. `terminated`: SIGTERM has ended it. */
export type Interruption = 'killed' | 'terminated';

/**
 * Returns how the command died, if that may have been in the middle of a request. The exit code counts too, because a
 * shell reports the signal of its last program that way.
 */
export function interruptionOf(ending: CommandOutcome): Interruption | undefined {
  if (ending.type === 'failed') return undefined;
  if (ending.type === 'unwatched' || ending.wasKilled) return 'killed';
  const sigterm = exitCodeOfSignal('SIGTERM');
  const code = ending.type === 'ended' ? statusOf(ending) : (ending.exitCode ?? sigterm);
  if (CRASH_EXIT_CODES.has(code)) return 'killed';
  return code === sigterm ? 'terminated' : undefined;
}

function statusOf({ code, signal }: Extract<CommandOutcome, { type: 'ended' }>): number {
  return signal === null ? (code ?? 0) : exitCodeOfSignal(signal);
}

/** Prints the reason unless the command exited by itself, and prepares our own exit. Returns undefined if the lock or term was lost. */
export function exitCodeOf(
  ending: CommandOutcome,
  command: string,
  protectedBy: AbortSignal,
): number | undefined {
  switch (ending.type) {
    case 'failed':
      return notStarted(command, ending);
    case 'ended':
      if (ending.leftovers) {
        printMessage(
          'terminated the processes that the command had left running, before releasing the lock',
        );
      }
      if (ending.keyboardSignal) signalGroupAtExit(ending.keyboardSignal);
      if (ending.signal === 'SIGINT') markInterrupted();
      return statusOf(ending);
    case 'terminated':
      printMessage(`${reasonOf(protectedBy)}; the command was ended`);
      return undefined;
    case 'unwatched':
      printMessage('the watchdog was killed, so the command was ended');
      return EXIT.internal;
  }
}
