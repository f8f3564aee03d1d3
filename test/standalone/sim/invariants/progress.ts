import { MAX_WAITERS } from '../../../../src/primitives/lock/join/full-queue.ts';
import type { LockRecord } from '../../../../src/protocol/record.ts';
import { settle } from '../../../../src/protocol/settle.ts';
import { Observation } from '../../../../src/util/observation.ts';
import { Violation } from './violation.ts';

/** The bounds that apply once the faults have ended, in ms. `docs/protocol/outages.md` states them. */
export interface ProgressBounds {
  /** How long a lock may have a waiter but no live holder, without interruption. */
  readonly idleMs: number;
  /**
   * How long a handover may take. If this is set, one waiter may see at most `idleMs` of longer gaps in total, so that
   * the costs of several failures do not add up.
   */
  readonly handoverMs?: number;
  /** How long a waiter may need to get its place in the queue. If this is set, nobody may starve it after that. */
  readonly joinMs?: number;
  /** How many entries one process can have ahead of a waiter. By default two: as the holder, and in the queue. */
  readonly entriesAhead?: number;
  /** How long the first waiter may stay in the queue although the lock has room for it, also beside other holders. */
  readonly grantMs?: number;
  /** How long a waiter may be missing from a queue with room, while the holders stay the same. */
  readonly unlistedMs?: number;
}

interface Wait {
  /** Whether the waiting process is running, and neither crashed nor paused. */
  isLive(): boolean;
  readonly process: string | undefined;
  /** When a check first saw the wait in this fault-free period. */
  from: number;
  /** The idle time beyond that of handovers, since `from`. */
  stalledMs: number;
}

interface EntryGrant {
  readonly at: number;
  readonly process: string;
  readonly attempt: string;
}

/** The state of a lock or election, for as long as somebody waits for it. */
interface Awaited {
  readonly waits: Set<Wait>;
  readonly grants: EntryGrant[];
  /** When each process last got its turn. */
  readonly servedAt: Map<string, number>;
  idleSince: number | undefined;
  readonly holders: Observation;
  readonly dueGrant: Observation;
}

/** Checks liveness: an awaited lock or election does not stay idle, and no waiter starves. */
export class LivenessChecker {
  readonly #isRelied: (name: string) => boolean;
  readonly #recordOf: (name: string) => LockRecord | undefined;
  readonly #awaited = new Map<string, Awaited>();
  #checkedAt = 0;

  /** @param isRelied - whether any process believes that it holds the lock */
  constructor(
    isRelied: (name: string) => boolean,
    recordOf: (name: string) => LockRecord | undefined = () => undefined,
  ) {
    this.#isRelied = isRelied;
    this.#recordOf = recordOf;
  }

  /**
   * Registers a waiter until the returned function is called.
   *
   * @param process - the waiting process, if waiters are served in order
   */
  waits(name: string, isLive: () => boolean, process?: string): () => void {
    const awaited = this.#awaited.get(name) ?? {
      waits: new Set(),
      grants: [],
      servedAt: new Map(),
      idleSince: undefined,
      holders: new Observation(),
      dueGrant: new Observation(),
    };
    this.#awaited.set(name, awaited);
    const wait = { isLive, process, from: -Infinity, stalledMs: 0 };
    awaited.waits.add(wait);
    return () => void awaited.waits.delete(wait);
  }

  /** Records a grant, because its hold may end before the next check. */
  granted(name: string, grant: EntryGrant): void {
    this.#awaited.get(name)?.grants.push(grant);
    this.served(name, grant.process, grant.at);
    this.reset(name);
  }

  /** Records the turn of a process. A reader may notice its grant only after other readers have come and gone. */
  served(name: string, process: string, at: number): void {
    this.#awaited.get(name)?.servedAt.set(process, at);
  }

  /** Restarts the idle time of a lock that is rightly idle now. */
  reset(name: string): void {
    const awaited = this.#awaited.get(name);
    if (awaited) awaited.idleSince = undefined;
  }

  /**
   * Checks all waiters against the bounds. Called periodically.
   *
   * @param since - time before this moment is not counted
   * @throws Violation `stuck`, `starved`
   */
  check(now: number, since: number, bounds: ProgressBounds): void {
    const { idleMs, handoverMs = Infinity, joinMs = Infinity } = bounds;
    for (const [name, awaited] of this.#awaited) {
      if (awaited.waits.size === 0) this.#awaited.delete(name);
      const live = [...awaited.waits].filter((wait) => wait.isLive());
      const isIdle = live.length > 0 && !this.#isRelied(name);
      awaited.idleSince = isIdle ? (awaited.idleSince ?? now) : undefined;
      const idle = now - Math.max(awaited.idleSince ?? now, since);
      if (idle > idleMs) {
        throw new Violation('stuck', `${name}: held by nobody for ${idle.toFixed(0)} ms`);
      }
      for (const wait of live) {
        if (wait.from < since) Object.assign(wait, { from: now, stalledMs: 0 });
        else if (idle > handoverMs) wait.stalledMs += now - this.#checkedAt;
        if (wait.stalledMs > idleMs) {
          const total = `${wait.stalledMs.toFixed(0)} ms in total during one wait`;
          throw new Violation('stuck', `${name}: held by nobody for ${total}`);
        }
        if (now > wait.from + joinMs) checkNotStarved(name, wait, awaited, bounds);
      }
      if (bounds.grantMs !== undefined)
        this.#checkGranted(name, awaited, now, since, bounds.grantMs);
      if (bounds.unlistedMs !== undefined) this.#checkListed(name, awaited, now, bounds.unlistedMs);
    }
    this.#checkedAt = now;
  }

  #checkGranted(
    name: string,
    { dueGrant }: Awaited,
    now: number,
    since: number,
    maxMs: number,
  ): void {
    const record = this.#recordOf(name);
    const settlement = record && settle(record, () => false);
    const due = settlement?.action === 'write' ? settlement.granted[0] : undefined;
    const dueMs = now - Math.max(since, dueGrant.observe(due?.id ?? '', now));
    if (due && dueMs > maxMs)
      throw new Violation(
        'stuck',
        `${name}: has had room for ${due.session} for ${dueMs.toFixed(0)} ms`,
      );
  }

  /** Deadlock detection and the diagnosis see only the waiters in the record. */
  #checkListed(name: string, { holders, waits }: Awaited, now: number, maxMs: number): void {
    const record = this.#recordOf(name);
    if (!record) return;
    const isFull = record.queue.length >= MAX_WAITERS;
    const heldSince = holders.observe([isFull, ...record.holders.map(({ id }) => id)].join(), now);
    if (isFull) return;
    const entries = [...record.holders, ...record.queue];
    for (const wait of waits) {
      const { process, from } = wait;
      if (process === undefined || !wait.isLive() || now - Math.max(from, heldSince) <= maxMs)
        continue;
      if (!entries.some(({ session }) => session.startsWith(`${process}-`)))
        throw new Violation(
          'starved',
          `${name}: ${process} stays outside the queue of a stalled lock`,
        );
    }
  }
}

function checkNotStarved(
  name: string,
  { process: waiter, from }: Wait,
  { grants, servedAt }: Awaited,
  { joinMs = Infinity, entriesAhead = 2 }: ProgressBounds,
): void {
  if (waiter === undefined) return;
  // The callers of a process share one place in the queue, and the process joins again after each of its grants.
  const queuedAt = Math.max(from, servedAt.get(waiter) ?? from) + joinMs;
  const later = grants.slice(grants.findLastIndex(({ at }) => at <= queuedAt) + 1);
  for (const [other, own] of Map.groupBy(later, ({ process }) => process)) {
    const count = new Set(own.map(({ attempt }) => attempt)).size;
    if (count <= entriesAhead) continue;
    throw new Violation(
      'starved',
      `${name}: ${other} got it ${count} times while ${waiter} waited`,
    );
  }
}
