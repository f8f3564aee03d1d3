import { setImmediate } from 'node:timers';
import type { ExitPolicy } from '../util/deps.ts';
import { limitOf, secondsHint, textOfDuration, type Duration } from '../util/duration.ts';
import { invalid, LeaseholdError, unlessThrown } from '../util/errors.ts';
import { explainExit } from './exit-warning.ts';
import { TEXTS } from './log.ts';

/** The default of controller-runtime's `GracefulShutdownTimeout`. */
const DEFAULT_STEP_DOWN_MS = 30_000;
const MIN_STEP_DOWN_MS = 1_000;

const exitProcess: ExitPolicy['exit'] = (event) => {
  const reason = TEXTS.exiting(event);
  explainExit(reason);
  if (process.getBuiltinModule('node:worker_threads').isMainThread) process.exit(1);
  // An exit would end only this thread, and silently. An error reaches the main thread, or else ends the process.
  // The exit follows in case a listener for `uncaughtException` keeps the thread alive.
  setImmediate(() => process.exit(1));
  throw new LeaseholdError(event.isHeld ? 'TIMEOUT' : 'LOST', reason);
};

/** A breakpoint outlasts any term. Some runtimes do not implement the inspector. */
function hasDebugger(): boolean {
  return unlessThrown(() => process.getBuiltinModule('node:inspector').url()) !== undefined;
}

/**
 * Parses the option `exitOnStuckWork`. Returns undefined if the option is off.
 *
 * @param simulateExit - replaces the exit in virtual time, which a debugger does not affect
 */
export function exitPolicyOf(
  option: boolean | Duration | undefined,
  simulateExit?: ExitPolicy['exit'],
): ExitPolicy | undefined {
  if (option === false) return undefined;
  const exit = simulateExit ?? exitProcess;
  if (option === undefined) {
    const isSuspended = (): boolean => !simulateExit && hasDebugger();
    return { stepDownMs: undefined, isDefault: true, isSuspended, exit };
  }
  const stepDownMs = option === true ? DEFAULT_STEP_DOWN_MS : limitOf(option, 'exitOnStuckWork');
  if (stepDownMs !== undefined && stepDownMs < MIN_STEP_DOWN_MS) {
    const remedy = secondsHint(option) ?? "give true, or at least '1s'";
    throw invalid(`exitOnStuckWork is ${textOfDuration(option)}: ${remedy}`);
  }
  return { stepDownMs, isDefault: false, exit };
}
