import type { Facts, ElectionFacts, SessionFacts } from './facts.ts';

/**
 * The renewal state of a session or of a leader's Lease. Times are milliseconds since the epoch, by the API server's
 * clock.
 */
export interface Heartbeat {
  readonly facts: SessionFacts | ElectionFacts;
  /**
   * The times at which the displayed state changes if no renewal arrives, in ascending order. A session has two such
   * times: it is shown first as having missed a renewal, and then as overdue. A leader has only the time at which it
   * becomes overdue.
   */
  readonly deadlines: readonly number[];
  /** When a read last confirmed that there was no newer renewal. */
  confirmedAt: number;
}

/**
 * Tracks the last renewal of each session and leader. A watch can lag, so the class also records when a read last
 * confirmed that renewal as the latest.
 */
export class Heartbeats {
  readonly #all = new Map<string, Heartbeat>();

  /**
   * Records a list of all Leases. A list is a consistent read, so it confirms that no Lease had a newer renewal at time
   * `at`.
   */
  listed(facts: readonly Facts[], at: number): void {
    this.#all.clear();
    for (const one of facts) this.#add(one, at);
  }

  /**
   * Records a watch event. The renewal in the event stays unconfirmed, because an event with a newer renewal may still
   * be in flight.
   */
  written(facts: Facts): void {
    const known = this.#all.get(keyOf(facts));
    if (known && isSameRenewal(known.facts, facts)) return;
    this.deleted(facts);
    this.#add(facts, -Infinity);
  }

  deleted(facts: Facts): void {
    this.#all.delete(keyOf(facts));
  }

  /**
   * Records a direct read of one Lease. If the read and the watch show the same renewal, that renewal is confirmed as
   * the latest. A newer renewal in the read is ignored, because the watch will deliver it.
   */
  read(facts: Facts, at: number): void {
    const known = this.#all.get(keyOf(facts));
    if (known && isSameRenewal(known.facts, facts)) known.confirmedAt = at;
  }

  /**
   * Returns the sessions and leaders that seem to have missed a renewal at time `at`. Omits those for which a direct
   * read has already confirmed the missed renewal.
   */
  unconfirmed(at: number): Heartbeat[] {
    return [...this.#all.values()].filter((one) => nextDeadline(one) <= at);
  }

  /**
   * Returns the time to use for a snapshot, normally `at`. If a missed renewal is still unconfirmed, returns the moment
   * just before its deadline. So no session or leader is shown as late without a confirming read.
   */
  confirmedUntil(at: number): number {
    return this.unconfirmed(at).reduce((until, one) => Math.min(until, nextDeadline(one) - 1), at);
  }

  isConfirmedOverdue(facts: Facts): boolean {
    const known = this.#all.get(keyOf(facts));
    return known !== undefined && nextDeadline(known) === Infinity;
  }

  #add(facts: Facts, confirmedAt: number): void {
    if (facts.kind !== 'session' && facts.kind !== 'election') return;
    if (holderOf(facts) === undefined) return;
    if (facts.kind === 'session' && facts.lockingPod !== undefined) return;
    this.#all.set(keyOf(facts), { facts, deadlines: deadlinesOf(facts), confirmedAt });
  }
}

/**
 * Computes the times at which a session or leader is shown as late. Adds one second to each limit. A `Snapshot` rounds
 * the age down to whole seconds, and that age must exceed the limit.
 */
function deadlinesOf(facts: Heartbeat['facts']): number[] {
  const { renewedAt } = facts;
  // A Lease without a renewal time is always overdue, so there is nothing to confirm.
  if (renewedAt === undefined) return [];
  const limits =
    facts.kind === 'session'
      ? [Math.floor(facts.silentAfterMs / 1_000), facts.ttlSeconds]
      : [Math.max(1, facts.durationSeconds)];
  return limits.map((seconds) => renewedAt + (seconds + 1) * 1_000);
}

function nextDeadline({ deadlines, confirmedAt }: Heartbeat): number {
  return deadlines.find((deadline) => deadline > confirmedAt) ?? Infinity;
}

function isSameRenewal(known: Heartbeat['facts'], other: Facts): boolean {
  return (
    other.kind === known.kind &&
    other.uid === known.uid &&
    other.renewedAt === known.renewedAt &&
    holderOf(other) === holderOf(known) &&
    deadlinesOf(other).join() === deadlinesOf(known).join()
  );
}

function holderOf(facts: Heartbeat['facts']): string | undefined {
  return facts.kind === 'session' ? facts.process : facts.leader;
}

function keyOf({ namespace, lease }: Facts): string {
  return `${namespace}/${lease}`;
}
