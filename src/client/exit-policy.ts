import type { ExitPolicy } from '../util/deps.ts';
import { limitOf, secondsHint, textOfDuration, type Duration } from '../util/duration.ts';
import { invalid } from '../util/errors.ts';
import { explainExit } from './exit-warning.ts';
import { TEXTS } from './log.ts';

/** The default of controller-runtime's `GracefulShutdownTimeout`. */
const DEFAULT_STEP_DOWN_MS = 30_000;
const MIN_STEP_DOWN_MS = 1_000;

const exitProcess: ExitPolicy['exit'] = (event) => {
  explainExit(TEXTS.exiting(event));
  process.exit(1);
};

/** Parses the option `exitOnStuckWork`. Returns undefined if the option is off. */
export function exitPolicyOf(
  option: boolean | Duration | undefined,
  exit = exitProcess,
): ExitPolicy | undefined {
  if (option === undefined || option === false) return undefined;
  const stepDownMs = option === true ? DEFAULT_STEP_DOWN_MS : limitOf(option, 'exitOnStuckWork');
  if (stepDownMs !== undefined && stepDownMs < MIN_STEP_DOWN_MS) {
    const remedy = secondsHint(option) ?? "give true, or at least '1s'";
    throw invalid(`exitOnStuckWork is ${textOfDuration(option)}: ${remedy}`);
  }
  return { stepDownMs, exit };
}
