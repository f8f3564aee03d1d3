import type { Facts, ElectionFacts, SessionFacts } from './facts.ts';

/** A Lease that a process renews for as long as it lives. Times are milliseconds since the epoch, by the server's clock. */
export interface Heartbeat {
  readonly facts: SessionFacts | ElectionFacts;
  /**
   * The times at which a `Snapshot` starts to show the holder as silent (sessions only) and as overdue, in ascending
   * order.
   */
  readonly deadlines: readonly number[];
  /** When a read last confirmed that there was no newer renewal. */
  confirmedAt: number;
}

/** Tracks, for each session and leader, up to what time the watch is known to have missed no renewal. */
export class Heartbeats {
  readonly #all = new Map<string, Heartbeat>();

  /** A list is a consistent read, so it confirms every heartbeat. */
  listed(facts: readonly Facts[], at: number): void {
    this.#all.clear();
    for (const one of facts) this.#add(one, at);
  }

  /** A watch event confirms nothing, because a newer event may still be in flight. */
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
   * Records a direct read. If it shows a newer renewal, the heartbeat stays unconfirmed until the watch delivers that
   * renewal.
   */
  read(facts: Facts, at: number): void {
    const known = this.#all.get(keyOf(facts));
    if (known && isSameRenewal(known.facts, facts)) known.confirmedAt = at;
  }

  /** The heartbeats that would look silent or overdue at this time, although no read has confirmed that. */
  unconfirmed(at: number): Heartbeat[] {
    return [...this.#all.values()].filter((one) => nextDeadline(one) <= at);
  }

  /** The latest time, not after `at`, at which a snapshot shows only confirmed missing renewals. */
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
    this.#all.set(keyOf(facts), { facts, deadlines: deadlinesOf(facts), confirmedAt });
  }
}

/** A snapshot compares whole seconds, so each limit is exceeded a second after it was reached. */
function deadlinesOf(facts: Heartbeat['facts']): number[] {
  const { renewedAt } = facts;
  // A Lease without a renewal time is always overdue, so there is nothing to confirm.
  if (renewedAt === undefined) return [];
  const limits =
    facts.kind === 'session'
      ? [Math.floor(facts.ttlSeconds / 2), facts.ttlSeconds]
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
