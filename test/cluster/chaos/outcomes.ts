import type { Entry, Line } from './history.ts';
import { Rule, type Change } from './rule.ts';

type Unheld = Extract<Line, { readonly type: 'unheld' }>;

const EXPECTED = ['TAKEN', 'TIMEOUT', 'ABORTED'];
/**
 * Errors that `tryAcquire()` throws instead of retrying. `FORBIDDEN` is included because an API server denies all
 * requests of ordinary users for a short time after its start.
 */
const TRY_ERRORS = ['API_UNREACHABLE', 'FORBIDDEN', 'SERVER_UNREACHABLE'];

/**
 * Checks the calls that end without getting the lock. Each such call must have an expected outcome, such as a timeout.
 */
export class Outcomes extends Rule {
  see({ from, line }: Entry, { wait }: Change): void {
    if (line.type !== 'unheld' || !wait || isExpected(line, wait.how)) return;
    const { at, outcome, detail = '' } = line;
    const message = `${from.process} failed with ${outcome}: ${detail} (${wait.how} of ${wait.lock})`;
    this.violate('error', wait.lock, at, message);
  }
}

/**
 * Whether a call may end with this outcome. `tryAcquire()` may fail if the API server is unreachable or busy.
 * `acquire()` must retry in that case. `downgrade()` may fail only with `LOST`.
 */
function isExpected({ outcome, detail }: Unheld, how: string): boolean {
  if (how === 'downgrade') return outcome === 'LOST';
  if (EXPECTED.includes(outcome)) return true;
  const isBusy = outcome === 'API_ERROR' && detail?.includes('(429') === true;
  return how === 'try' && (isBusy || TRY_ERRORS.includes(outcome));
}
