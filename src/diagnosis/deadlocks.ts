import { listed } from '../util/text.ts';
import { processName } from './holder/name.ts';
import type { Problem } from './problem.ts';
import { stopProcess, type ProcessRef } from './remedies.ts';

/**
 * A deadlock with the certainty `possible` is reported only after this many TTLs, because it may be a false alarm. For
 * example, one task of a process holds a lock while an unrelated task waits for a second lock. Such a wait usually ends
 * before this delay.
 */
const DELAY_TTLS = 2;
/** The maximum delay before a `possible` deadlock is reported, even if the TTL is long. */
const MAX_DELAY_SECONDS = 30;
const MAX_NAMED_WAITS = 4;

interface Member extends ProcessRef {
  readonly holds: { readonly namespace: string; readonly name: string };
  readonly waitsFor: { readonly namespace: string; readonly name: string };
  readonly waitedSeconds: number | null;
}

interface ObservedCycle {
  readonly proof: 'certain' | 'likely' | 'possible';
  readonly members: readonly Member[];
}

export interface DeadlockProblem extends Problem<'deadlock'> {
  readonly severity: 'warning' | 'bad';
}

/** @param ttlOf - returns the TTL of a member's session, in seconds */
export function diagnoseCycle(
  { proof, members }: ObservedCycle,
  ttlOf: (member: Member) => number,
): DeadlockProblem | undefined {
  const isLong = (member: Member): boolean =>
    (member.waitedSeconds ?? 0) > Math.min(MAX_DELAY_SECONDS, DELAY_TTLS * ttlOf(member));
  const [first] = members;
  if (!first || (proof === 'possible' && !members.every(isLong))) return undefined;
  const waits = members.map(
    (member) =>
      `${processName(member)} holds lock ${member.holds.name} and waits for lock ${member.waitsFor.name}`,
  );
  const text = 'stop only one of these processes, and the others can continue';
  return {
    kind: 'deadlock',
    severity: proof === 'possible' ? 'warning' : 'bad',
    cause: `deadlock (${proof}): ${listed(waits, MAX_NAMED_WAITS)}`,
    remedy: [stopProcess(text, first, first.holds.namespace)],
  };
}
