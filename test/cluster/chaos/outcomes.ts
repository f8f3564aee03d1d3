import type { Entry, Line } from './history.ts';
import { Rule, type Change } from './rule.ts';

type Unheld = Extract<Line, { readonly type: 'unheld' }>;

const EXPECTED = ['TAKEN', 'TIMEOUT', 'ABORTED'];
/** Who only tries is told at once what is wrong. An API server that has just started denies everything to ordinary users. */
const REFUSED_AT_ONCE = ['API_UNREACHABLE', 'FORBIDDEN', 'SERVER_UNREACHABLE'];

/** Calls that end without a hold do so with outcomes that a caller may see. */
export class Outcomes extends Rule {
  see({ from, line }: Entry, { wait }: Change): void {
    if (line.type !== 'unheld' || !wait || isExpected(line, wait.how)) return;
    const { at, outcome, detail = '' } = line;
    const message = `${from.process} failed with ${outcome}: ${detail} (${wait.how} of ${wait.lock})`;
    this.violate('error', wait.lock, at, message);
  }
}

/** A try may find the API server away or busy, and a waiter waits for it; what is downgraded may be lost meanwhile. */
function isExpected({ outcome, detail }: Unheld, how: string): boolean {
  if (how === 'downgrade') return outcome === 'LOST';
  if (EXPECTED.includes(outcome)) return true;
  const isBusy = outcome === 'API_ERROR' && detail?.includes('(429') === true;
  return how === 'try' && (isBusy || REFUSED_AT_ONCE.includes(outcome));
}
