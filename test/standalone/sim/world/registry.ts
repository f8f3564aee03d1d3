import type { Entry } from '../../../../src/protocol/entry.ts';
import { versionOf, type Lease } from '../../../../src/protocol/lease.ts';
import { HOLDER_PREFIX, QUEUE_PREFIX } from '../../../../src/protocol/record.ts';
import { isSessionRevoked, isSession } from '../../../../src/protocol/session-lease.ts';
import type { Session } from '../../../../src/session/session.ts';
import type { VirtualHost } from '../../../../src/testing/virtual/host.ts';
import type { VirtualTime } from '../../../../src/testing/virtual/time.ts';
import type { GroundTruth, Write } from '../invariants/records.ts';

interface SessionInfo {
  readonly process: string;
  readonly host: VirtualHost;
  readonly session: Session;
  readonly beganAt: number;
}

/** The true state of all sessions, read from the processes without side effects. */
export class Registry implements GroundTruth {
  readonly #time: VirtualTime;
  readonly #sessions = new Map<string, SessionInfo>();
  /** The sessions, keyed by the suffix of their name. The id of each lock attempt starts with its session's suffix. */
  readonly #bySuffix = new Map<string, SessionInfo>();
  /**
   * For each administrator process: the holders (attempt ids) and sessions (uids) that the process intends to remove.
   * The value is undefined if the process has declared no target.
   */
  readonly #administrators = new Map<string, Set<string> | undefined>();
  /**
   * The holders (attempt ids) that an administrator removed, and the sessions (uids) that an administrator revoked. If
   * a removed holder is granted the lock again, its id is deleted from this set.
   */
  readonly #stolen = new Set<string>();
  /** The fence of each holder whose lock was force-released on a lock server, keyed by attempt id. */
  readonly #takenFences = new Map<string, bigint>();
  readonly #everStolen = new Set<string>();
  readonly #revived = new Set<string>();
  /** The resourceVersion at which each waiter last joined a queue, keyed by attempt id. */
  readonly #joinedAt = new Map<string, bigint>();
  readonly #podSessions = new Set<string>();

  constructor(time: VirtualTime) {
    this.#time = time;
  }

  /**
   * Marks a process as an administrator. The process's writes then count as manual actions.
   *
   * @param target - the holder (attempt id) or session (uid) that the process may remove. Without a target, the process
   *   may remove any holder or session
   */
  markAdministrator(process: string, target?: string): void {
    const targets = this.#administrators.get(process);
    if (target === undefined) this.#administrators.set(process, undefined);
    else if (targets) targets.add(target);
    else this.#administrators.set(process, new Set([target]));
  }

  /**
   * Records that an administrator force-released a lock on a lock server.
   *
   * @returns a function that deletes this record. Call it after the holder has had enough time to notice the loss
   */
  taken(attempt: string, fence: bigint): () => void {
    this.#takenFences.set(attempt, fence);
    return () => {
      if (this.#takenFences.get(attempt) === fence) this.#takenFences.delete(attempt);
    };
  }

  /**
   * Whether the grant with this fence was force-released on a lock server. The fence is compared because a client may
   * never receive that grant and keep waiting. The client's next grant has a higher fence, and must not count as
   * force-released.
   */
  isTaken(attempt: string, fence: bigint): boolean {
    return (this.#takenFences.get(attempt) ?? -1n) >= fence;
  }

  /**
   * Whether the process is an administrator that has not declared which holder or session it will remove. The writes of
   * such a process are not checked.
   */
  isUncheckedAdministrator(process: string): boolean {
    return this.#administrators.has(process) && this.#administrators.get(process) === undefined;
  }

  /** Called when a process learns that its session Lease was created. */
  began(process: string, host: VirtualHost, session: Session): void {
    if (this.#sessions.has(session.uid)) return;
    const known = { process, host, session, beganAt: this.#time.now };
    this.#sessions.set(session.uid, known);
    if (!this.#bySuffix.has(session.suffix)) this.#bySuffix.set(session.suffix, known);
  }

  /** Called when an operator has created a session for a Pod. `PodHoldChecker` checks the entries of such sessions. */
  beganForPod(sessionUid: string): void {
    this.#podSessions.add(sessionUid);
  }

  /**
   * Returns the simulated time at which the process learned that this session was created. Returns undefined if the
   * process never got that response.
   */
  beganAt(sessionUid: string): number | undefined {
    return this.#sessions.get(sessionUid)?.beganAt;
  }

  ownerOf(sessionUid: string): string | undefined {
    return this.#podSessions.has(sessionUid) ? 'a Pod' : this.#sessions.get(sessionUid)?.process;
  }

  isRelied(sessionUid: string): boolean {
    const known = this.#sessions.get(sessionUid);
    return known !== undefined && !this.#stolen.has(sessionUid) && this.#isValid(known);
  }

  isEntryCurrent(entry: Entry): boolean {
    if (!this.isRelied(entry.sessionUid) || this.#stolen.has(entry.id)) return false;
    return this.#sessions.get(entry.sessionUid)?.session.isCurrent(entry.id) ?? false;
  }

  joinedAt(waiter: Entry): bigint | undefined {
    return this.#joinedAt.get(waiter.id);
  }

  /** Whether the process that made this lock attempt still considers the attempt's session valid. */
  isAttemptRelied(attempt: string): boolean {
    const known = this.#ofAttempt(attempt);
    return known !== undefined && this.#isValid(known);
  }

  /** Whether an administrator has removed this holder from its lock, or revoked its session. */
  isStolen(attempt: string): boolean {
    return (
      this.#stolen.has(attempt) || this.#stolen.has(this.#ofAttempt(attempt)?.session.uid ?? '')
    );
  }

  /**
   * Whether an administrator ever removed this holder from its lock. Stays true even if a delayed request has added the
   * holder again.
   */
  wasStolen(attempt: string): boolean {
    return this.#everStolen.has(attempt);
  }

  /**
   * Detects a write that renews a revoked session, which can happen after an etcd restore. The session's locks are then
   * exempt from the checks. Processes that saw the revocation treat the session as dead for an hour, and may take its
   * locks.
   */
  renewed({ before, after }: Write): void {
    const { uid } = before?.metadata ?? {};
    const wasBlank = before && isSession(before) && isSessionRevoked(before);
    if (uid === undefined || !wasBlank || !after || isSessionRevoked(after)) return;
    this.#stolen.add(uid);
    this.#revived.add(uid);
  }

  /**
   * Whether the session of this lock attempt was renewed after its revocation (see {@link renewed}). The session's
   * process then sees a valid session, and cannot notice that its locks are lost.
   */
  isRevived(attempt: string): boolean {
    return this.#revived.has(this.#ofAttempt(attempt)?.session.uid ?? '');
  }

  /** Called for each write of a Lease. For a manual action, records the removed holders and the revoked session. */
  wrote({ before, after, process }: Write): void {
    if (after) this.#recordJoins(before, after);
    for (const id of holdersOf(after)) {
      if (!holdersOf(before).includes(id)) this.#stolen.delete(id);
    }
    if (!before || (process !== undefined && !this.#administrators.has(process))) return;
    const targets = process === undefined ? undefined : this.#administrators.get(process);
    const isTarget = (target: string): boolean => targets?.has(target) ?? true;
    for (const id of holdersOf(before)) {
      // Record only removed holders. A removed waiter needs no exemption from the checks, because it rejoins the queue
      // with the same id.
      if (this.#names(after, id) || !isTarget(id)) continue;
      this.#stolen.add(id);
      this.#everStolen.add(id);
    }
    // Exempt a session from the checks only if this write revokes it. A deleted session needs no exemption, because
    // other processes wait a TTL before they take its locks. A session that was revoked earlier is already dead.
    const { uid = '' } = before.metadata;
    const isEnded = before.spec?.holderIdentity && after && !after.spec?.holderIdentity;
    if (isEnded && isTarget(uid)) this.#stolen.add(uid);
  }

  #recordJoins(before: Lease | undefined, after: Lease): void {
    for (const key of Object.keys(after.metadata.annotations ?? {})) {
      if (!key.startsWith(QUEUE_PREFIX) || before?.metadata.annotations?.[key]) continue;
      this.#joinedAt.set(key.slice(QUEUE_PREFIX.length), versionOf(after));
    }
  }

  #names(lease: Lease | undefined, id: string): boolean {
    const annotations = lease?.metadata.annotations ?? {};
    return HOLDER_PREFIX + id in annotations || QUEUE_PREFIX + id in annotations;
  }

  #isValid({ host, session }: SessionInfo): boolean {
    if (host.state === 'crashed' || session.signal.aborted) return false;
    return host.localOf(this.#time.now) < session.validUntil;
  }

  #ofAttempt(attempt: string): SessionInfo | undefined {
    return this.#bySuffix.get(attempt.split(/[-.]/, 1)[0] ?? '');
  }
}

/** The attempt ids of all holder entries, including malformed ones. */
function holdersOf(lease: Lease | undefined): string[] {
  return Object.keys(lease?.metadata.annotations ?? {})
    .filter((key) => key.startsWith(HOLDER_PREFIX))
    .map((key) => key.slice(HOLDER_PREFIX.length));
}
