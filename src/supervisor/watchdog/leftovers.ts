/** Ends the processes that are still running after the command's main process has exited. */
import { setTimeout as delay } from 'node:timers/promises';
import type { Cancellation } from './cancellation.ts';
import { signalProcesses, type CommandProcesses } from './command-processes.ts';
import type { CleanupReport } from './watchdog-messages.ts';

/**
 * The grace period before SIGTERM, and again before SIGKILL. For example, the last process of a pipeline may still have
 * output to write.
 */
const LEFTOVERS_MS = 1_000;
const POLL_MS = 25;

interface LeftoverContext {
  readonly processes: CommandProcesses;
  readonly cleanupTimeoutMs: number;
  /** Returns the cancellation that has killed the main process, unless a second signal has followed. */
  readonly cancellation: () => Cancellation | undefined;
  /** Whether the watchdog is terminating all processes, for example because the lock was lost. */
  readonly isEnding: () => boolean;
  /** Whether the lock's deadline for SIGKILL has passed. */
  readonly isLate: () => boolean;
  readonly report: (report: CleanupReport) => void;
}

/**
 * Resolves when all processes have exited, or when `isEnding` returns `true`.
 *
 * @returns whether a leftover process had to be terminated
 */
export async function endLeftovers(context: LeftoverContext): Promise<boolean> {
  const { processes, isEnding, isLate } = context;
  const isCleanupLate = deadlineIn(context.cleanupTimeoutMs);
  if (await exitByThemselves(context)) return false;
  const cancellation = context.cancellation();
  if (cancellation && cancellation.handlers().length > 0 && !isEnding()) {
    const hasTerminated = await awaitCleanup(context, cancellation, isCleanupLate);
    if (await exitByThemselves(context)) return hasTerminated;
  }
  const isOver = deadlineIn(LEFTOVERS_MS);
  if (!isEnding()) await processes.end(() => isLate() || isOver());
  return true;
}

function exitByThemselves({ processes, isEnding }: LeftoverContext): Promise<boolean> {
  const isOver = deadlineIn(LEFTOVERS_MS);
  return processes.untilGone(() => isEnding() || isOver());
}

/**
 * Waits for the processes that handle the forwarded SIGTERM, and terminates the others meanwhile. The handlers get no
 * second SIGTERM, because many tools then exit without cleanup.
 *
 * @returns whether there were other processes
 */
async function awaitCleanup(
  context: LeftoverContext,
  cancellation: Cancellation,
  isCleanupLate: () => boolean,
): Promise<boolean> {
  const { processes, isEnding, isLate, report } = context;
  const isCleaningUp = (): boolean =>
    !isEnding() && context.cancellation() !== undefined && cancellation.handlers().length > 0;
  report({ type: 'cleanup-pending', names: cancellation.handlerNames() });

  const others = cancellation.leftovers();
  // After a freeze, another process may hold the lock, so no SIGTERM handler may start.
  if (!isLate()) {
    signalProcesses(others, 'SIGTERM');
    signalProcesses(others, 'SIGCONT');
  }
  const isOver = deadlineIn(LEFTOVERS_MS);
  while (!isEnding() && !isOver() && cancellation.leftovers().length > 0) await delay(POLL_MS);
  if (!isEnding() && isOver()) processes.killOnly(cancellation.leftovers());

  while (isCleaningUp() && !isCleanupLate()) await delay(POLL_MS);
  if (isCleaningUp()) {
    report({ type: 'cleanup-timed-out', names: cancellation.handlerNames() });
    await processes.kill();
  }
  return others.length > 0;
}

/** Returns a function that reports whether this time has passed. */
function deadlineIn(ms: number): () => boolean {
  const at = performance.now() + ms;
  return () => performance.now() >= at;
}
