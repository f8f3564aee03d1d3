import type { Entry } from '../../../../src/protocol/entry.ts';
import type { Lease } from '../../../../src/protocol/lease.ts';
import { HOLDER_PREFIX, QUEUE_PREFIX } from '../../../../src/protocol/record.ts';
import { isSessionRevoked, isSession } from '../../../../src/protocol/session-lease.ts';
import type { Session } from '../../../../src/session/session.ts';
import type { VirtualHost } from '../../../../src/testing/virtual/host.ts';
import type { VirtualTime } from '../../../../src/testing/virtual/time.ts';
import type { GroundTruth, Write } from '../invariants/records.ts';

interface Known {
  readonly process: string;
  readonly host: VirtualHost;
  readonly session: Session;
  readonly beganAt: number;
}

/** The true state of all sessions, read from the processes without side effects. */
export class Registry implements GroundTruth {
  readonly #time: VirtualTime;
  readonly #sessions = new Map<string, Known>();
  /** The sessions by their suffix, with which their attempt ids start. */
  readonly #bySuffix = new Map<string, Known>();
  /** For each administrator process: the attempts and sessions that it intends to remove; undefined if unknown. */
  readonly #administrators = new Map<string, Set<string> | undefined>();
  /**
   * Attempts that were removed from a record by hand, until they are granted again, and sessions that were revoked by
   * hand.
   */
  readonly #stolen = new Set<string>();
  /** The fence of each attempt that was taken from a lock server by force. */
  readonly #takenFences = new Map<string, bigint>();
  readonly #everStolen = new Set<string>();
  readonly #revived = new Set<string>();

  constructor(time: VirtualTime) {
    this.#time = time;
  }

  /**
   * Marks a process as an administrator, whose writes count as manual actions.
   *
   * @param target - the attempt id or session uid that it intends to end; without one, everything that it removes
   *   counts as stolen
   */
  markAdministrator(process: string, target?: string): void {
    const targets = this.#administrators.get(process);
    if (target === undefined) this.#administrators.set(process, undefined);
    else if (targets) targets.add(target);
    else this.#administrators.set(process, new Set([target]));
  }

  /**
   * Records that a grant of a lock server was taken by force.
   *
   * @returns a function to call when the holder must have noticed
   */
  taken(attempt: string, fence: bigint): () => void {
    this.#takenFences.set(attempt, fence);
    return () => {
      if (this.#takenFences.get(attempt) === fence) this.#takenFences.delete(attempt);
    };
  }

  /**
   * Whether this grant was taken by force. A process that never received it keeps waiting, and its later grant is
   * checked normally.
   */
  isTaken(attempt: string, fence: bigint): boolean {
    return (this.#takenFences.get(attempt) ?? -1n) >= fence;
  }

  /** Whether the process is an administrator without declared targets, whose writes are not checked. */
  isUnaccountable(process: string): boolean {
    return this.#administrators.has(process) && this.#administrators.get(process) === undefined;
  }

  /** Called when the creation of a session was confirmed to its process. */
  began(process: string, host: VirtualHost, session: Session): void {
    if (this.#sessions.has(session.uid)) return;
    const known = { process, host, session, beganAt: this.#time.now };
    this.#sessions.set(session.uid, known);
    if (!this.#bySuffix.has(session.suffix)) this.#bySuffix.set(session.suffix, known);
  }

  /** When the session's creation was confirmed, in simulated time; undefined if it never was. */
  beganAt(sessionUid: string): number | undefined {
    return this.#sessions.get(sessionUid)?.beganAt;
  }

  ownerOf(sessionUid: string): string | undefined {
    return this.#sessions.get(sessionUid)?.process;
  }

  isRelied(sessionUid: string): boolean {
    const known = this.#sessions.get(sessionUid);
    return known !== undefined && !this.#stolen.has(sessionUid) && this.#isValid(known);
  }

  isEntryCurrent(entry: Entry): boolean {
    if (!this.isRelied(entry.sessionUid) || this.#stolen.has(entry.id)) return false;
    return this.#sessions.get(entry.sessionUid)?.session.isCurrent(entry.id) ?? false;
  }

  /** Whether the process relies on the session of this attempt. */
  isAttemptRelied(attempt: string): boolean {
    const known = this.#ofAttempt(attempt);
    return known !== undefined && this.#isValid(known);
  }

  /** Whether the attempt or its session was removed by hand. */
  isStolen(attempt: string): boolean {
    return (
      this.#stolen.has(attempt) || this.#stolen.has(this.#ofAttempt(attempt)?.session.uid ?? '')
    );
  }

  /** Whether the attempt was ever removed by hand, even if a delayed request has restored it. */
  wasStolen(attempt: string): boolean {
    return this.#everStolen.has(attempt);
  }

  /**
   * After an etcd restore, a process may renew a session that was revoked. Processes that saw the revocation treat the
   * session as dead for an hour, so its holds are not checked.
   */
  renewed({ before, after }: Write): void {
    const { uid } = before?.metadata ?? {};
    const wasBlank = before && isSession(before) && isSessionRevoked(before);
    if (uid === undefined || !wasBlank || !after || isSessionRevoked(after)) return;
    this.#stolen.add(uid);
    this.#revived.add(uid);
  }

  /** Whether the attempt's session was {@link renewed} after a revocation. Its process then has no loss to notice. */
  isRevived(attempt: string): boolean {
    return this.#revived.has(this.#ofAttempt(attempt)?.session.uid ?? '');
  }

  /** Called for each write of a Lease. Marks the holds and sessions that a manual action removes as stolen. */
  wrote({ before, after, process }: Write): void {
    for (const id of holdersOf(after)) {
      if (!holdersOf(before).includes(id)) this.#stolen.delete(id);
    }
    if (!before || (process !== undefined && !this.#administrators.has(process))) return;
    const targets = process === undefined ? undefined : this.#administrators.get(process);
    const isTarget = (target: string): boolean => targets?.has(target) ?? true;
    for (const id of holdersOf(before)) {
      // Only holders can be robbed: a removed waiter rejoins the queue with the same attempt.
      if (this.#names(after, id) || !isTarget(id)) continue;
      this.#stolen.add(id);
      this.#everStolen.add(id);
    }
    // Only a revocation steals a session. After a deletion its process has a TTL to notice, and a revoked session is
    // already dead.
    const { uid = '' } = before.metadata;
    const isEnded = before.spec?.holderIdentity && after && !after.spec?.holderIdentity;
    if (isEnded && isTarget(uid)) this.#stolen.add(uid);
  }

  #names(lease: Lease | undefined, id: string): boolean {
    const annotations = lease?.metadata.annotations ?? {};
    return HOLDER_PREFIX + id in annotations || QUEUE_PREFIX + id in annotations;
  }

  #isValid({ host, session }: Known): boolean {
    if (host.state === 'crashed' || session.signal.aborted) return false;
    return host.localOf(this.#time.now) < session.validUntil;
  }

  #ofAttempt(attempt: string): Known | undefined {
    return this.#bySuffix.get(attempt.split(/[-.]/, 1)[0] ?? '');
  }
}

/** The attempt ids of all holder entries, including malformed ones. */
function holdersOf(lease: Lease | undefined): string[] {
  return Object.keys(lease?.metadata.annotations ?? {})
    .filter((key) => key.startsWith(HOLDER_PREFIX))
    .map((key) => key.slice(HOLDER_PREFIX.length));
}
