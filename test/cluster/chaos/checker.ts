import { Claims } from './claims.ts';
import type { Evidence, Violation } from './evidence.ts';
import { Exclusion } from './exclusion.ts';
import type { Entry } from './history.ts';
import { merged, type RecordedProcess } from './merge.ts';
import { Outcomes } from './outcomes.ts';
import type { Rule } from './rule.ts';
import { GrantGaps } from './grant-gaps.ts';
import { Tally } from './tally.ts';
import { Waits } from './waits.ts';

/** Reads the recorded histories of all workers in time order, detects violations and collects statistics. */
export class Checker {
  readonly evidence: Evidence;
  readonly tally = new Tally();
  readonly gaps: GrantGaps;
  readonly #claims = new Claims();
  readonly #waits = new Waits();
  readonly #rules: readonly Rule[];

  constructor(evidence: Evidence) {
    this.evidence = evidence;
    this.gaps = new GrantGaps(evidence, this.#waits);
    this.#rules = [new Exclusion(this.#waits), new Outcomes(), this.gaps];
  }

  see(entry: Entry): void {
    const wait = this.#waits.see(entry);
    const change = { ...this.#claims.see(entry), wait };
    for (const rule of this.#rules) rule.see(entry, change);
    this.tally.see(entry, change);
    if (wait && entry.line.type !== 'wait') this.#waits.end(wait);
  }

  finish(): Violation[] {
    const open = this.#claims.finish();
    for (const rule of this.#rules) rule.finish(open);
    return this.#rules.flatMap(({ violations }) => violations);
  }
}

/**
 * Checks the histories of all processes.
 *
 * @param slots - for each worker, its processes in the order in which they ran
 */
export async function judge(
  evidence: Omit<Evidence, 'processes'>,
  slots: readonly (readonly RecordedProcess[])[],
): Promise<{ readonly checker: Checker; readonly violations: readonly Violation[] }> {
  const checker = new Checker({ ...evidence, processes: slots.flat() });
  for await (const entry of merged(slots)) checker.see(entry);
  return { checker, violations: checker.finish() };
}
