import type { Entry } from '../../protocol/entry.ts';
import type { Lease } from '../../protocol/lease.ts';
import type { ContainerEnd, Doubt, Proof } from '../proofs/death.ts';
import type { IndexedLock, SessionRef } from '../cache/lock-store.ts';
import type { TermEnd } from '../controllers/terms/term-controller.ts';
import type { Clock } from '../../util/clock.ts';
import { textOf } from '../../util/errors.ts';
import type { EventLogger } from '../../client/log.ts';

export interface PodRef {
  readonly name: string;
  readonly uid: string;
}

export interface LockRef {
  readonly namespace: string;
  readonly lock: string;
  readonly lockUid: string;
}

export function lockRef({ namespace, name, uid }: IndexedLock): LockRef {
  return { namespace, lock: name, lockUid: uid };
}

/** What the first waiter of a stuck queue waits for: a holder, by the state of its session, or none. */
export type StuckBehind = 'alive' | 'silent' | 'blank' | 'missing' | 'nobody' | 'unreadable';

/** What the operator has done or found, for its logs, metrics and Events. */
export type Report =
  | {
      readonly type: 'revoked';
      readonly session: SessionRef;
      readonly by: 'container-terminated' | 'silent';
      /** Undefined if `by` is `silent`. */
      readonly proof: Proof | undefined;
      /** From the report of the death until the session was blank, by our clock. */
      readonly tookMs: number;
    }
  | (LockRef & {
      readonly type: 'settled';
      /** The new holders; none if the lock was deleted. */
      readonly holders: readonly Pick<Entry, 'id' | 'session'>[];
      /** The dead session that was the reason; undefined if it was missing. */
      readonly session: SessionRef | undefined;
      readonly proof: Proof | undefined;
      /** Whether the dead session held the lock. If not, it waited. */
      readonly held: boolean;
      readonly tookMs: number;
    })
  | {
      /** The Lease of an election was released for its leader, which had ended. */
      readonly type: 'released';
      readonly namespace: string;
      readonly lease: string;
      readonly leaseUid: string;
      readonly proof: TermEnd;
      readonly tookMs: number;
    }
  | {
      /** The label of a leader was set on a Pod or removed. */
      readonly type: 'leader-label';
      readonly change: 'set' | 'removed';
      readonly namespace: string;
      readonly pod: string;
      readonly election: string;
    }
  /** A lock was granted after a long wait. */
  | (LockRef & {
      readonly type: 'acquired';
      readonly session: string;
      readonly pod: PodRef | undefined;
      readonly waitedMs: number;
    })
  /** A holder lost a lock that it had not released, and not to this operator. */
  | (LockRef & {
      readonly type: 'lost';
      /**
       * `expired`: its session was not renewed for a TTL, and a waiter revoked it. `ended`: its
       * supervisor reported the end of its process. `stolen`: somebody took the lock away.
       */
      readonly how: 'expired' | 'ended' | 'stolen';
      /** The field manager of that write; empty if unknown. */
      readonly by: string;
      readonly session: SessionRef;
      readonly pod: PodRef | undefined;
      readonly holders: readonly Pick<Entry, 'id' | 'session'>[];
    })
  | (LockRef & {
      readonly type: 'stuck';
      /** Name of the session at the head of the queue. */
      readonly session: string;
      readonly pod: PodRef | undefined;
      readonly waiting: number;
      readonly standsMs: number;
      readonly behind: StuckBehind;
      readonly holder: string | undefined;
    })
  /**
   * The container of a holder has ended, but the clocks of its node and of the server disagree. So
   * the Lease is left until it expires.
   */
  | {
      readonly type: 'doubtful';
      readonly namespace: string;
      readonly lease: string;
      readonly holder: string;
      readonly why: Doubt;
      readonly proof: ContainerEnd;
    }
  | { readonly type: 'deleted'; readonly session: SessionRef }
  | { readonly type: 'failed'; readonly what: string; readonly error: unknown }
  | {
      readonly type: 'orphan';
      readonly namespace: string;
      readonly lease: string;
      readonly holder: string;
      readonly silentMs: number;
    };

export type Reporter = (report: Report) => void;

/** The container of this Lease's holder has ended, but clocks disagree. */
export function doubtAbout({ metadata, spec }: Lease, why: Doubt, proof: ContainerEnd): Report {
  const { namespace = '', name: lease } = metadata;
  const holder = spec?.holderIdentity ?? '';
  return { type: 'doubtful', namespace, lease, holder, why, proof };
}

const MOST_REMEMBERED = 5_000;

/** Passes each doubt about the end of a holder on once. The operator finds it again whenever it looks. */
export function tellingDoubtsOnce(report: Reporter): Reporter {
  const told = new Set<string>();
  return (one) => {
    if (one.type === 'doubtful') {
      const key = `${one.namespace}/${one.lease} ${one.holder} ${one.proof.containerID}`;
      if (told.has(key)) return;
      if (told.size >= MOST_REMEMBERED) told.clear();
      told.add(key);
    }
    report(one);
  };
}

/** An error that repeats is logged once a minute, with the number of repetitions. */
const QUIET_MS = 60_000;

export function operatorLog(logger: EventLogger, clock: Clock): Reporter {
  const troubles = new Map<string, { toldAt: number; untold: number }>();
  return (report) => {
    if (report.type !== 'failed') {
      tell(logger, report);
      return;
    }
    const error = textOf(report.error);
    // Compare errors without `what`, which may contain names: one cause often affects many objects.
    const trouble = troubles.get(error);
    const now = clock.now();
    if (trouble && now - trouble.toldAt < QUIET_MS) {
      trouble.untold += 1;
      return;
    }
    if (troubles.size > 100) troubles.clear();
    troubles.set(error, { toldAt: now, untold: 0 });
    const untold = trouble && trouble.untold > 0 ? { untold: trouble.untold } : {};
    logger.warn({ event: 'failed', error, ...untold }, `cannot ${report.what}; tries again`);
  };
}

const WHEN: Readonly<Record<Doubt, string>> = {
  beginning: 'when it was created',
  renewal: 'when it was last renewed',
  end: 'when its container ended',
};

function tell(logger: EventLogger, report: Exclude<Report, { type: 'failed' }>): void {
  const event = report.type;
  if (report.type === 'revoked') {
    const { session, by, tookMs } = report;
    const proof = report.proof && dated(report.proof);
    logger.info({ event, ...session, by, proof, tookMs }, `revoked ${session.name}`);
  } else if (report.type === 'settled') {
    const { namespace, lock, holders, session, held, tookMs } = report;
    const to = holders.map((holder) => holder.session);
    const fields = { event, namespace, lock, session: session?.name, held, to, tookMs };
    logger.info(fields, `settled lock ${lock}`);
  } else if (report.type === 'released') {
    const { namespace, lease, proof, tookMs } = report;
    const message = `released Lease ${lease} for ${proof.holder}`;
    logger.info({ event, namespace, lease, proof: dated(proof), tookMs }, message);
  } else if (report.type === 'doubtful') {
    const { namespace, lease, holder, why, proof } = report;
    const message = `Lease ${lease} has to expire: the clocks of its node and of the API server disagreed ${WHEN[why]}`;
    logger.warn({ event, namespace, lease, holder, why, proof: dated(proof) }, message);
  } else if (report.type === 'leader-label') {
    const { change, namespace, pod, election } = report;
    const message = `${change} the label of ${election}'s leader on Pod ${pod}`;
    logger.info({ event, change, namespace, pod, election }, message);
  } else if (report.type === 'acquired') {
    const { namespace, lock, session, waitedMs } = report;
    logger.debug({ event, namespace, lock, session, waitedMs }, `lock ${lock} was granted`);
  } else if (report.type === 'lost') {
    const { namespace, lock, session, how, by, holders } = report;
    const to = holders.map((holder) => holder.session);
    const fields = { event, namespace, lock, session: session.name, how, by, to };
    logger.info(fields, `the holder of lock ${lock} lost it`);
  } else if (report.type === 'stuck') {
    const { type: _, lockUid: _uid, pod, ...fields } = report;
    const message = `the queue of lock ${report.lock} does not move`;
    logger.warn({ event, ...fields, pod: pod?.name }, message);
  } else if (report.type === 'orphan') {
    const { namespace, lease, holder, silentMs } = report;
    const message = `Lease ${lease} names a holder that does not renew; it is left as it is`;
    logger.info({ event, namespace, lease, holder, silentMs }, message);
  } else {
    logger.debug({ event, ...report.session }, `deleted blank session ${report.session.name}`);
  }
}

/** The evidence with its times as text. */
function dated(proof: object): object {
  const isTime = (key: string): boolean => /(Start|Time|At)$/.test(key);
  return Object.fromEntries(
    Object.entries(proof).map(([key, value]) => [
      key,
      isTime(key) ? new Date(value as number).toISOString() : value,
    ]),
  );
}
