import { isAborted } from '../../../util/abort.ts';
import { pause } from '../../../util/clock.ts';
import { ROLE_LABEL, type Lease } from '../../../protocol/lease.ts';
import { heartbeat, isBlank, isSession, renewedAtServer } from '../../../protocol/session-lease.ts';
import { collectLeases, listError } from '../../../kube/lease/lease-list.ts';
import { bury, revoke } from '../../../admin/repair/revoke.ts';
import { readSession } from '../../../session/session-state.ts';
import { briefly, type Context } from '../../context.ts';
import { endOfSession, mayRunIn } from '../../proofs/death.ts';
import { sessionKey, type SessionRef } from '../../cache/lock-store.ts';
import { MissingSessions } from './missing-sessions.ts';
import { Orphans } from './orphans.ts';
import type { Reclaimer, Suspect } from '../sessions/session-controller.ts';

const EVERY_MS = 300_000;
const AFTER_FAILURE_MS = 10_000;
/** Every twelfth sweep, which is once an hour, looks for orphans. */
const SWEEPS_BETWEEN_ORPHANS = 12;
/** A blank session is deleted after this time, or after its TTL if that is longer. */
const KEEP_BLANK_MS = 60_000;

type SessionState = 'live' | 'silent' | 'blank';

export interface SessionSweep {
  readonly counts: Readonly<Record<SessionState, number>>;
  /** The longest time since the last renewal of a session that is not blank: milliseconds. */
  readonly oldestMs: number;
  /** When the sweep ended, by the wall clock. Undefined before the first one. */
  readonly at: number | undefined;
}

/** What a sweep keeps of a session while it reads the others. */
interface Swept {
  readonly session: SessionRef;
  /** Milliseconds; infinite if the Lease names none. */
  readonly ttl: number;
  readonly beat: string;
  readonly renewedAt: number | undefined;
  /** Whether its Pod exists and has not reported the end of its container. */
  readonly mayRun: boolean;
  /** The Lease without `managedFields`, if it is blank. */
  readonly blank: Lease | undefined;
  readonly suspect: Suspect | undefined;
}

/**
 * Sweeps all sessions: once when this operator becomes the leader, for processes that ended while nobody led, and
 * then every five minutes, for what others leave behind. The rules are in `docs/operator.md`.
 */
export class Housekeeping {
  readonly #parts: Context;
  readonly #reclaimer: Reclaimer;
  readonly #orphans: Orphans;
  /** Silent sessions whose process probably does not run: their heartbeat, and since when this operator has seen it. */
  readonly #silent = new Map<string, { beat: string; since: number }>();
  #missing: MissingSessions;
  /** The longest TTL seen for each session, as others may edit it: milliseconds. */
  readonly #ttls = new Map<string, { session: SessionRef; ttl: number }>();
  #swept: SessionSweep = {
    counts: { live: 0, silent: 0, blank: 0 },
    oldestMs: 0,
    at: undefined,
  };

  constructor(parts: Context, reclaimer: Reclaimer) {
    this.#parts = parts;
    this.#reclaimer = reclaimer;
    this.#orphans = new Orphans(parts);
    this.#missing = new MissingSessions(parts);
  }

  get swept(): SessionSweep {
    return this.#swept;
  }

  async run(signal: AbortSignal): Promise<void> {
    const { clock, random } = this.#parts;
    // Other operators have led meanwhile, so old observations prove nothing.
    this.#silent.clear();
    this.#missing = new MissingSessions(this.#parts);
    for (let sweeps = 0; !signal.aborted;) {
      const done = await this.#sweep(signal);
      if (done && sweeps % SWEEPS_BETWEEN_ORPHANS === 0) await this.#orphans.look(signal);
      if (done) sweeps += 1;
      await pause(clock, done ? EVERY_MS * (0.9 + random() / 5) : AFTER_FAILURE_MS, signal);
    }
  }

  async #sweep(signal: AbortSignal): Promise<boolean> {
    let done = true;
    const counts = { live: 0, silent: 0, blank: 0 };
    let oldestMs = 0;
    const seen = new Set<string>();
    for (const namespace of this.#parts.namespaces) {
      // Take the locks before reading the sessions: a session is created before any entry that names it.
      const locks = [...this.#parts.index.all()].filter(
        (lock) => namespace === undefined || lock.namespace === namespace,
      );
      const scope = { namespace, selector: `${ROLE_LABEL}=session` };
      const listed = await collectLeases(
        this.#parts.requests,
        scope,
        (lease) => this.#kept(lease),
        signal,
      );
      if (signal.aborted) return false;
      if (listed.kind !== 'done') {
        const error = listError(listed, scope, ['list']);
        this.#parts.report({ type: 'failed', what: 'read all sessions', error });
        // A namespace that was deleted, with its permissions: an early retry does not help.
        const isForbidden = listed.kind === 'refused' && listed.status === 403;
        if (!isForbidden || namespace === undefined) done = false;
        continue;
      }
      const { leases, serverTime } = listed.body;
      const sessions = leases.map((one) => this.#withTtl(one));
      const suspects = sessions.map(({ suspect }) => suspect).filter((one) => one !== undefined);
      const victims = this.#reclaimer.judge(suspects, serverTime);
      const reclaimed = new Set(victims.map(({ session }) => sessionKey(session)));
      const left = await this.#reclaimer.reclaim(victims, signal);
      if (left.length > 0) done = false;
      for (const swept of sessions) {
        if (isAborted(signal)) return false;
        const silentMs = silenceOf(swept, serverTime);
        if (!swept.blank) oldestMs = Math.max(oldestMs, silentMs);
        const isReclaimed = reclaimed.has(sessionKey(swept.session));
        counts[await this.#tidy(swept, silentMs, isReclaimed)] += 1;
      }
      const present = new Set(sessions.map(({ session }) => sessionKey(session)));
      for (const key of present) seen.add(key);
      await this.#missing.drop(locks, {
        isListed: (session) => present.has(sessionKey(session)),
        ttlOf: (session) => this.#ttls.get(sessionKey(session))?.ttl ?? 0,
      });
    }
    if (done) this.#forget(seen);
    this.#swept = { counts, oldestMs, at: this.#parts.clock.wall() };
    return done;
  }

  /** Forgets sessions that do not exist any more. If a lock still names one, its TTL is needed and kept. */
  #forget(present: ReadonlySet<string>): void {
    for (const key of this.#silent.keys()) if (!present.has(key)) this.#silent.delete(key);
    for (const [key, { session }] of this.#ttls) {
      const isNamed = present.has(key) || this.#parts.index.locksOf(session).length > 0;
      if (!isNamed) this.#ttls.delete(key);
    }
  }

  #kept(lease: Lease): Swept | undefined {
    const { managedFields: _, ...metadata } = lease.metadata;
    const { name, namespace = '', uid = '' } = metadata;
    if (!isSession(lease) || namespace === '' || uid === '') return undefined;
    const owner = metadata.ownerReferences?.[0]?.uid ?? '';
    const { pods } = this.#parts;
    const pod = pods.find(owner);
    const isSuspect = pod !== undefined && endOfSession(pod, lease) !== undefined;
    const present = pods.get(owner);
    return {
      session: { namespace, name, uid },
      ttl: (lease.spec?.leaseDurationSeconds ?? Infinity) * 1_000,
      beat: heartbeat(lease, uid),
      renewedAt: renewedAtServer(lease),
      mayRun: present !== undefined && !isSuspect && mayRunIn(present, lease),
      blank: isBlank(lease) ? { ...lease, metadata } : undefined,
      suspect: isSuspect ? { lease, pod } : undefined,
    };
  }

  /** Adds the longest known TTL of the session. Others may have shortened the one in its Lease. */
  #withTtl(swept: Swept): Swept {
    const key = sessionKey(swept.session);
    const known = this.#ttls.get(key)?.ttl ?? 0;
    const ttl = Math.max(swept.ttl, known, this.#parts.index.longestTtl(swept.session));
    this.#ttls.set(key, { session: swept.session, ttl: Number.isFinite(ttl) ? ttl : known });
    return { ...swept, ttl };
  }

  async #tidy(swept: Swept, silentMs: number, isReclaimed: boolean): Promise<SessionState> {
    const { session, blank, ttl } = swept;
    try {
      if (blank) await this.#tidyBlank(session, blank, silentMs > ttl ? silentMs : 0);
      else if (!isReclaimed && silentMs > 2 * ttl) await this.#tidySilent(swept);
      else this.#silent.delete(sessionKey(session));
    } catch (error) {
      this.#parts.report({ type: 'failed', what: `tidy up session ${session.name}`, error });
    }
    if (blank) return 'blank';
    return silentMs > ttl ? 'silent' : 'live';
  }

  /**
   * Drops the lock entries of a blank session, and deletes the session once none is left and it has
   * been blank for a TTL.
   */
  async #tidyBlank(session: SessionRef, lease: Lease, blankMs: number): Promise<void> {
    const { apiOf, index, settler, report } = this.#parts;
    if (index.locksOf(session).length > 0) {
      settler.isDead(session, undefined);
      await settler.settleLocksOf(session);
    } else if (blankMs > KEEP_BLANK_MS) {
      const isDeleted = await bury({ api: apiOf(session.namespace) }, lease);
      if (isDeleted) report({ type: 'deleted', session });
    }
  }

  /**
   * Revokes a session whose process probably does not run, although nothing proves that: its Pod is
   * gone, it never had one, or its container has ended. This operator must have seen no renewal for
   * a TTL, as a waiter would. It matters for locks that nobody waits for.
   */
  async #tidySilent({ session, ttl, beat, mayRun }: Swept): Promise<void> {
    const { apiOf, clock, settler, report } = this.#parts;
    if (mayRun) return;
    const key = sessionKey(session);
    const seen = this.#silent.get(key);
    if (seen?.beat !== beat) {
      this.#silent.set(key, { beat, since: clock.now() });
      return;
    }
    if (clock.now() - seen.since <= ttl) return;
    const startedAt = clock.now();
    const workshop = briefly(apiOf(session.namespace), clock);
    const state = await readSession(workshop, session.name, session.uid);
    if (state.state !== 'present' || heartbeat(state.lease, session.uid) !== beat) return;
    const { kind } = await revoke(workshop, state, false);
    this.#silent.delete(key);
    if (kind !== 'revoked') return;
    const tookMs = clock.now() - startedAt;
    report({ type: 'revoked', session, by: 'silent', proof: undefined, tookMs });
    settler.isDead(session, undefined);
    await settler.settleLocksOf(session);
  }
}

/** Milliseconds since the last renewal, by the server's clock. */
function silenceOf({ renewedAt }: Swept, serverTime: number | undefined): number {
  return renewedAt === undefined || serverTime === undefined ? 0 : serverTime - renewedAt;
}
