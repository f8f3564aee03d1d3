import type { Clock } from '../util/clock.ts';
import type { Entry } from '../protocol/entry.ts';
import { metadataOf } from '../protocol/metadata.ts';
import { isSameResizing } from '../protocol/permits.ts';
import { podOfEntry } from '../protocol/pod-lock/entry.ts';
import type { Change, ChangeType } from './views.ts';
import type { ElectionFacts, Facts, LockFacts, SessionFacts } from './facts.ts';
import type { Listed } from './list.ts';
import { podLockView, tokenOf } from './pod-locks.ts';

type Details = Partial<
  Omit<Change, 'kind' | 'time' | 'type' | 'namespace' | 'name' | 'lease' | 'heldSeconds'>
> & { readonly held?: number | undefined; readonly waited?: number | undefined };

interface TrackedLease {
  readonly facts: Facts;
  /** When the last renewal was observed, by the local monotonic clock. */
  seenAt: number;
  isOverdue: boolean;
}

/**
 * Compares successive states of Leases, and reports changes such as a granted or released lock. The tracker tolerates
 * duplicate events, and a relist after missed watch events.
 */
export class ChangeTracker {
  readonly #clock: Clock;
  readonly #onChange: (change: Change) => void;
  readonly #known = new Map<string, TrackedLease>();
  /**
   * The start times of lock waits, held locks, sessions and leadership terms. Contains only the starts that this
   * tracker has observed.
   */
  readonly #startTimes = new Map<string, number>();
  /** The API server's clock minus the local wall clock, in milliseconds. */
  #offset = 0;
  #started = false;
  /**
   * True while a relist is processed. Watch events were missed, so the tracker cannot tell when something started, or
   * why a session is missing.
   */
  #isAfterGap = false;

  constructor(clock: Clock, onChange: (change: Change) => void) {
    this.#clock = clock;
    this.#onChange = onChange;
  }

  get known(): readonly Facts[] {
    return [...this.#known.values()].map(({ facts }) => facts);
  }

  /** Processes a full list of Leases. The first list reports no changes. */
  listed({ facts, at }: Listed): void {
    this.#offset = at - this.#clock.wall();
    if (this.#started) this.#compare(facts);
    const before = new Map(this.#known);
    this.#known.clear();
    for (const one of facts) {
      this.#store(one, Math.max(0, at - (renewalOf(one)?.at ?? at)), before.get(keyOf(one)));
    }
    // Do not report sessions and leaders that were already overdue at the first list.
    if (!this.#started) this.#markOverdue(() => true);
    this.#started = true;
  }

  /**
   * Compares a relist with the known state. Processes new sessions first and deleted sessions last. That way, the
   * sessions of all holders are still known when the locks are compared.
   */
  #compare(facts: readonly Facts[]): void {
    const present = new Set(facts.map(keyOf));
    const isSession = ({ kind }: Facts): boolean => kind === 'session';
    const isOther = (one: Facts): boolean => !isSession(one);
    const gone = this.known.filter((one) => !present.has(keyOf(one)));
    this.#isAfterGap = true;
    facts.filter(isSession).forEach((one) => this.#replace(one));
    for (const one of gone.filter(isOther)) this.#diff(one, undefined);
    facts.filter(isOther).forEach((one) => this.#replace(one));
    for (const one of gone.filter(isSession)) this.#diff(one, undefined);
    this.#isAfterGap = false;
  }

  /** Stores the new state of a Lease, reports its changes, and returns the previous state. */
  #replace(facts: Facts): TrackedLease | undefined {
    const key = keyOf(facts);
    const before = this.#known.get(key);
    this.#diff(before?.facts, facts);
    const { seenAt, isOverdue } = before ?? { seenAt: this.#clock.now(), isOverdue: false };
    this.#known.set(key, { facts, seenAt, isOverdue });
    return before;
  }

  written(facts: Facts): void {
    const before = this.#replace(facts);
    const isRenewed = renewalOf(facts)?.id !== (before && renewalOf(before.facts)?.id);
    if (isRenewed) this.#store(facts, 0, before);
  }

  deleted(facts: Facts): void {
    const key = keyOf(facts);
    const before = this.#known.get(key);
    if (before) this.#diff(before.facts, undefined);
    this.#known.delete(key);
  }

  /**
   * Reports sessions and leaders that have become overdue. Call this about once per second while the watch is healthy.
   *
   * @param isConfirmed - whether a direct read has confirmed the missing renewal. Without that read, only the watch
   *   event may be missing.
   */
  tick(isConfirmed: (facts: Facts) => boolean): void {
    for (const late of this.#markOverdue(isConfirmed)) this.#emitHeartbeatChange(late, 'overdue');
  }

  /** Stores the state of a Lease whose last renewal was `ago` milliseconds ago. */
  #store(facts: Facts, ago: number, before: TrackedLease | undefined): void {
    const renewal = renewalOf(facts);
    const wasOverdue = renewal !== undefined && (before?.isOverdue ?? false);
    const isOverdue = wasOverdue && ago > renewal.every;
    this.#known.set(keyOf(facts), { facts, seenAt: this.#clock.now() - ago, isOverdue });
    if (wasOverdue && !isOverdue) this.#emitHeartbeatChange(facts, 'renewed');
  }

  /**
   * Marks and returns the sessions and elections that have become overdue since the last call. Uses the renewals that
   * this tracker has observed.
   */
  #markOverdue(isConfirmed: (facts: Facts) => boolean): Facts[] {
    const now = this.#clock.now();
    const late = [...this.#known.values()].filter(({ facts, seenAt, isOverdue }) => {
      const renewal = renewalOf(facts);
      const isLate = renewal !== undefined && !isOverdue && now - seenAt > renewal.every;
      return isLate && isConfirmed(facts);
    });
    for (const one of late) one.isOverdue = true;
    return late.map(({ facts }) => facts);
  }

  #emitHeartbeatChange(facts: Facts, what: 'overdue' | 'renewed'): void {
    if (facts.kind === 'session') {
      const { lease: session, process = null } = facts;
      this.emit(facts, `session-${what}`, { session, process });
    } else if (facts.kind === 'election') {
      this.emit(facts, `leader-${what}`, { process: facts.leader ?? null });
    }
  }

  #diff(before: Facts | undefined, after: Facts | undefined): void {
    const kind = (after ?? before)?.kind;
    if (
      before &&
      after &&
      (kind !== before.kind || (kind !== 'lock' && before.uid !== after.uid))
    ) {
      // The Lease was deleted and recreated under the same name. Report this as a deletion followed by a creation.
      this.#diff(before, undefined);
      this.#diff(undefined, after);
    } else if (kind === 'lock') this.#lock(before as LockFacts, after as LockFacts);
    else if (kind === 'session') this.#session(before as SessionFacts, after as SessionFacts);
    else if (kind === 'election') this.#election(before as ElectionFacts, after as ElectionFacts);
  }

  #lock(before: LockFacts | undefined, after: LockFacts | undefined): void {
    const lock = after ?? before;
    if (!lock) return;
    const held = new Map(before?.holders.map((entry) => [entry.id, entry]));
    const waited = new Map(before?.queue.map((entry) => [entry.id, entry]));
    const holds = new Set(after?.holders.map(({ id }) => id));
    const waits = new Set(after?.queue.map(({ id }) => id));
    const key = (id: string): string => `${lock.namespace} ${id}`;

    const gone = [...held.values()].filter(({ id }) => !holds.has(id));
    for (const entry of gone) {
      const reason = this.#lossReason(lock, entry);
      const since = entry.since ?? (held.size === 1 ? before?.grantedAt : undefined);
      this.emit(lock, reason === undefined ? 'released' : 'lost', {
        ...this.#entryDetails(lock, entry),
        held: this.#elapsedMs(key(entry.id), since),
        reason: reason ?? null,
      });
    }
    const from = gone.map(({ session }) => session).join(', ');
    const fromPods = gone.flatMap((entry) => podOfEntry(entry)?.name ?? []);
    for (const entry of after?.holders ?? []) {
      if (held.has(entry.id)) continue;
      const queued = waited.get(entry.id);
      this.emit(lock, queued ? 'granted' : 'acquired', {
        ...this.#entryDetails(lock, entry),
        ...(from === '' ? {} : { from }),
        ...(fromPods.length === 0 ? {} : { fromPods }),
        ...(queued ? { waited: this.#elapsedMs(key(entry.id), queued.since) } : {}),
        fencingToken: lock.served ? (entry.fence?.toString() ?? null) : tokenOf(entry),
      });
      this.#recordStart(key(entry.id));
    }
    for (const [index, entry] of (after?.queue ?? []).entries()) {
      if (waited.has(entry.id) || held.has(entry.id) || holds.has(entry.id)) continue;
      this.emit(lock, 'waiting', { ...this.#entryDetails(lock, entry), position: index + 1 });
      this.#recordStart(key(entry.id));
    }
    for (const entry of waited.values()) {
      if (waits.has(entry.id) || holds.has(entry.id)) continue;
      const reason = this.#lossReason(lock, entry);
      this.emit(lock, reason === undefined ? 'gave-up' : 'dropped', {
        ...this.#entryDetails(lock, entry),
        waited: this.#elapsedMs(key(entry.id), entry.since),
        reason: reason ?? null,
      });
    }
    for (const entry of after?.holders ?? []) {
      const reason = after?.releaseRequests.get(entry.id);
      if (reason === undefined || before?.releaseRequests.has(entry.id)) continue;
      this.emit(lock, 'asked-to-release', {
        ...this.#entryDetails(lock, entry),
        reason: reason === '' ? null : reason,
      });
    }
    this.#resizing(before, after);
    for (const id of after?.unreadableHolders ?? []) {
      if (!before?.unreadableHolders.includes(id)) {
        this.emit(lock, 'unreadable', { attempt: id, reason: 'the annotation of a holder' });
      }
    }
  }

  /** Reports a change of a semaphore's limit. Deleting the Lease does not count as such a change. */
  #resizing(before: LockFacts | undefined, after: LockFacts | undefined): void {
    const [oldResizing, is] = [before?.resized, after?.resized];
    const now = is ?? oldResizing;
    if (!after || !now || isSameResizing(oldResizing, is)) return;
    const { stated } = now;
    this.emit(after, 'resized', {
      mode: 'permit',
      permits: is?.limit ?? stated,
      reason: is ? `its programs state ${stated}` : 'as its programs state',
    });
  }

  #session(before: SessionFacts | undefined, after: SessionFacts | undefined): void {
    const session = after ?? before;
    if (!session) return;
    // The start and end of a Pod's session only repeat the changes of its lock.
    if (session.lockingPod !== undefined && !(before && after)) return;
    const who = { session: session.lease, process: before?.process ?? after?.process ?? null };
    const key = `${keyOf(session)} ${session.uid}`;
    if (!before && after?.process !== undefined) {
      this.emit(session, 'session-began', who);
      this.#recordStart(key);
    } else if (before?.process !== undefined && after?.process === undefined) {
      // The session was revoked or deleted. Deleting an already revoked session is not reported.
      const held = this.#elapsedMs(key, session.startedAt);
      this.emit(session, after ? 'session-revoked' : 'session-ended', { ...who, held });
    }
  }

  #election(before: ElectionFacts | undefined, after: ElectionFacts | undefined): void {
    const election = after ?? before;
    if (!election) return;
    const isSameTerm = !before || !after || before.transitions === after.transitions;
    if (before?.leader !== after?.leader || !isSameTerm) {
      const key = keyOf(election);
      const from = before?.leader;
      const held = from === undefined ? undefined : this.#elapsedMs(key, before?.since);
      if (after?.leader !== undefined) {
        const reason = after.last?.reason === 'silent' ? 'stopped renewing' : null;
        const past = from === undefined ? {} : { from, held, reason };
        this.emit(election, 'leading', { process: after.leader, ...past });
        this.#recordStart(key);
      } else if (from !== undefined) {
        const reason = after ? null : 'the Lease was deleted';
        this.emit(election, 'resigned', { process: from, held, reason });
      }
    }
    if (after?.resignRequest && !before?.resignRequest && after.leader !== undefined) {
      const { transferTo } = after.resignRequest;
      this.emit(election, 'resign-requested', {
        process: after.leader,
        reason: transferTo === undefined ? null : `in favour of ${transferTo}`,
      });
    }
  }

  /** Returns why a holder or waiter was removed from a lock. Returns undefined if it seems to have left voluntarily. */
  #lossReason(lock: LockFacts, entry: Entry): string | undefined {
    const session = this.#sessionOf(lock, entry);
    if (session?.voided.has(entry.id)) return 'void';
    // A revocation is the normal end of a reservation.
    if (session?.reserved) return undefined;
    if (session && session.process === undefined) return 'session revoked';
    if (!session && !this.#isAfterGap && !podOfEntry(entry)) return 'session missing';
    return undefined;
  }

  #entryDetails(lock: LockFacts, entry: Entry): Details {
    const pod = podOfEntry(entry);
    const podLock = pod ? podLockView(pod) : null;
    const owner = this.#sessionOf(lock, entry);
    // A reservation ends by the revocation of its session, which then names no process.
    const process = pod?.name ?? owner?.process ?? owner?.reserved?.stored?.owner ?? null;
    const permits = entry.of === undefined ? null : entry.weight;
    const metadata = metadataOf(entry) ?? null;
    const { id: attempt, session, mode } = entry;
    return { attempt, session, process, podLock, mode, permits, metadata };
  }

  #sessionOf({ namespace }: LockFacts, entry: Entry): SessionFacts | undefined {
    const found = this.#known.get(`${namespace}/${entry.session}`)?.facts;
    return found?.kind === 'session' && found.uid === entry.sessionUid ? found : undefined;
  }

  #recordStart(key: string): void {
    if (!this.#isAfterGap) this.#startTimes.set(key, this.#clock.now());
  }

  /**
   * Returns the duration so far, in milliseconds, of a lock wait, held lock, session or leadership term. If this
   * tracker did not observe the start, the Lease's timestamp `since` is used.
   */
  #elapsedMs(key: string, since: number | undefined): number | undefined {
    const begun = this.#startTimes.get(key);
    this.#startTimes.delete(key);
    if (begun !== undefined) return this.#clock.now() - begun;
    if (since === undefined) return undefined;
    return Math.max(0, this.#clock.wall() + this.#offset - since);
  }

  /** Reports a change. */
  emit(facts: Facts, type: ChangeType, { held, waited, ...details }: Details): void {
    this.#onChange({
      kind: 'Change',
      time: new Date(this.#clock.wall()).toISOString(),
      type,
      namespace: facts.namespace,
      name: facts.name,
      lease: facts.lease,
      attempt: null,
      session: null,
      process: null,
      podLock: null,
      from: null,
      fromPods: null,
      position: null,
      waitedSeconds: secondsOf(waited),
      heldSeconds: secondsOf(held),
      fencingToken: null,
      mode: null,
      permits: null,
      metadata: null,
      reason: null,
      ...details,
    });
  }
}

function keyOf(facts: Facts): string {
  return `${facts.namespace}/${facts.lease}`;
}

/**
 * Describes the last renewal of a session or a leader. The next renewal is overdue `every` milliseconds after `at`.
 * Returns undefined for a Lease that no process renews.
 */
function renewalOf(facts: Facts): { id: string; at: number; every: number } | undefined {
  if (facts.kind === 'session' && facts.process !== undefined && facts.lockingPod === undefined) {
    const at = facts.renewedAt ?? 0;
    return { id: `${facts.uid} ${at}`, at, every: facts.ttlSeconds * 1_000 };
  }
  if (facts.kind === 'election' && facts.leader !== undefined) {
    const at = facts.renewedAt ?? 0;
    const every = Math.max(1, facts.durationSeconds) * 1_000;
    return { id: `${facts.uid} ${facts.leader} ${at}`, at, every };
  }
  return undefined;
}

function secondsOf(milliseconds: number | undefined): number | null {
  return milliseconds === undefined ? null : Math.round(milliseconds) / 1_000;
}
