import type { Clock } from '../../util/clock.ts';
import {
  newEventName,
  repeatEvent,
  writeEvent,
  type EventSubject,
  type Notice,
  type WrittenEvent,
} from '../../kube/kubernetes-events.ts';
import { isMissing, type Outcome } from '../../kube/outcome.ts';
import type { Requests } from '../../kube/transport/transport.ts';
import { RateLimit } from '../work-queue.ts';
import type { LockRef, PodRef, Report, StuckBehind } from './report.ts';
import { LEASE_API_VERSION } from '../../protocol/lease.ts';
import { REVOKER } from '../../kube/lease/lease-api.ts';
import type { ContainerEnd } from '../proofs/death.ts';

/** Events that may wait to be written. Further ones are dropped. */
const MOST_WAITING = 2_000;
/** When so many wait, only warnings are accepted. */
const MOST_NORMAL = 1_000;
/** Events about a failed node are written within seconds, without flooding the API server. */
const PACE = { burst: 200, perSecond: 50 };

/** `dropped`: there were too many Events about this object, or in total. */
type EventCounter = (reason: string, result: 'written' | 'failed' | 'dropped') => void;

/** Writes Events about what the operator does, for `kubectl describe` of the Lease and the Pod. */
export class EventWriter {
  readonly #requests: Requests;
  readonly #clock: Clock;
  readonly #count: EventCounter;
  readonly #series: EventSeries;
  readonly #rate: RateLimit;
  readonly #stopping = new AbortController();
  #waiting = 0;
  /** The last write. Each one waits for the one before. */
  #last = Promise.resolve();

  constructor(requests: Requests, clock: Clock, count: EventCounter = () => undefined) {
    this.#requests = requests;
    this.#clock = clock;
    this.#count = count;
    this.#series = new EventSeries(clock);
    this.#rate = new RateLimit(clock, PACE);
  }

  report(report: Report): void {
    if (this.#stopping.signal.aborted) return;
    for (const { subject, notice } of noticesOf(report)) {
      const most = notice.type === 'Normal' ? MOST_NORMAL : MOST_WAITING;
      const admitted = this.#waiting < most ? this.#series.admit(subject, notice) : undefined;
      if (admitted) {
        this.#waiting += 1;
        this.#last = this.#last.then(() => this.#write(subject, admitted));
      } else {
        this.#count(notice.reason, 'dropped');
      }
    }
  }

  /** Drops all Events that are not written yet. */
  stop(): void {
    this.#stopping.abort();
  }

  async #write(subject: EventSubject, { notice, event }: Admitted): Promise<void> {
    const { signal } = this.#stopping;
    this.#waiting -= 1;
    await this.#rate.turn(signal);
    if (signal.aborted) return;
    const wall = this.#clock.wall();
    let outcome: Outcome<unknown> | undefined;
    if (event.count > 1) outcome = await repeatEvent(this.#requests, event, notice, wall);
    const isForbidden = outcome?.kind === 'refused' && outcome.status === 403;
    // The Event is new, may not be updated, was deleted by the API server, or was never written.
    if (!outcome || isForbidden || isMissing(outcome)) {
      const written = isForbidden ? undefined : event;
      outcome = await writeEvent(this.#requests, subject, notice, wall, written);
    }
    this.#count(notice.reason, outcome.kind === 'done' ? 'written' : 'failed');
  }
}

/**
 * The limits of client-go's Event recorder: 25 Events about one object at once, then one every five
 * minutes. They count for each Event type, so that many grants leave room for a warning.
 */
const BURST = 25;
const REFILL_MS = 300_000;
/** At most 10 different messages about one object in 10 minutes. Further ones share one Event. */
const MOST_SIMILAR = 10;
const SIMILAR_MS = 600_000;
/** The API server deletes Events after an hour by default. */
const FORGOTTEN_MS = 3_600_000;
/** Objects to remember. For a forgotten object the limits start again. */
const MOST_OBJECTS = 2_000;

interface Admitted {
  readonly notice: Notice;
  /** A count of 1 means that the Event is new. Otherwise it exists and is updated. */
  readonly event: WrittenEvent;
}

/** What was told of one object. */
interface Told {
  tokens: number;
  refilledAt: number;
  /** By reason. */
  readonly similar: Map<string, { readonly since: number; readonly messages: Set<string> }>;
  readonly series: Map<string, { readonly event: WrittenEvent; readonly lastAt: number }>;
}

/**
 * Limits the number of Events, so that one busy object does not fill the API server. Equal Events
 * are counted in one, and similar ones are combined.
 */
export class EventSeries {
  readonly #clock: Clock;
  readonly #objects = new Map<string, Told>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns undefined if the object has used up its Events. */
  admit(subject: EventSubject, notice: Notice): Admitted | undefined {
    const now = this.#clock.now();
    const { kind: of, namespace, name, uid = '' } = subject;
    const told = this.#toldOf(`${notice.type} ${of} ${namespace}/${name} ${uid}`);
    const refills = Math.floor((now - told.refilledAt) / REFILL_MS);
    told.tokens = Math.min(BURST, told.tokens + refills);
    told.refilledAt += refills * REFILL_MS;
    if (told.tokens === 0) return undefined;
    told.tokens -= 1;

    const kind = notice.reason;
    let similar = told.similar.get(kind);
    if (!similar || now - similar.since > SIMILAR_MS) {
      similar = { since: now, messages: new Set() };
      told.similar.set(kind, similar);
    }
    const { messages } = similar;
    const isMany = messages.size >= MOST_SIMILAR && !messages.has(notice.message);
    if (!isMany) messages.add(notice.message);
    const message = isMany ? `(combined from similar events): ${notice.message}` : notice.message;

    const key = isMany ? kind : `${kind} ${notice.message}`;
    const before = told.series.get(key);
    const event: WrittenEvent =
      before && now - before.lastAt <= FORGOTTEN_MS
        ? { ...before.event, count: before.event.count + 1 }
        : { namespace, name: newEventName(name), firstAt: this.#clock.wall(), count: 1 };
    told.series.delete(key);
    told.series.set(key, { event, lastAt: now });
    forgetFirst(told.series, BURST);
    return { notice: { ...notice, message }, event };
  }

  #toldOf(key: string): Told {
    const fresh = { tokens: BURST, refilledAt: this.#clock.now() };
    const told = this.#objects.get(key) ?? { ...fresh, similar: new Map(), series: new Map() };
    // The map is ordered by last use.
    this.#objects.delete(key);
    this.#objects.set(key, told);
    forgetFirst(this.#objects, MOST_OBJECTS);
    return told;
  }
}

function forgetFirst(map: Map<string, unknown>, most: number): void {
  if (map.size <= most) return;
  const [first = ''] = map.keys();
  map.delete(first);
}

/** An Event, and the object that it is about. */
interface Telling {
  readonly subject: EventSubject;
  readonly notice: Notice;
}

type Of<Type extends Report['type']> = Extract<Report, { type: Type }>;

/** Converts a report into Events. `docs/operator.md` explains each reason. */
export function noticesOf(report: Report): Telling[] {
  switch (report.type) {
    case 'revoked':
      return revoked(report);
    case 'settled':
      return settled(report);
    case 'acquired':
      return acquired(report);
    case 'lost':
      return lost(report);
    case 'stuck':
      return stuck(report);
    case 'released':
      return released(report);
    default:
      return [];
  }
}

const normal = (reason: string, message: string): Notice => ({ type: 'Normal', reason, message });
const warning = (reason: string, message: string): Notice => ({ type: 'Warning', reason, message });

function revoked({ session, proof }: Of<'revoked'>): Telling[] {
  const why = proof ? causeOf(proof) : 'its process did not renew it for its ttl';
  const notice = warning('SessionRevoked', `session ${session.name} was revoked: ${why}`);
  const pod = proof && { name: proof.pod, uid: proof.podUid };
  const subject = { apiVersion: LEASE_API_VERSION, kind: 'Lease', ...session };
  return [{ subject, notice }, ...aboutPod(session.namespace, pod, notice)];
}

function settled({ held, holders, session, proof, ...report }: Of<'settled'>): Telling[] {
  // Nobody lost a lock, or nobody waited for it and it was deleted.
  if (!held || holders.length === 0) return [];
  const from = session ? ` from session ${session.name}` : ' from a session that does not exist';
  const why = proof ? `, as ${causeOf(proof)}` : '';
  return [aboutLock(report, normal('Reclaimed', `reclaimed${from}${why}; ${next(holders)}`))];
}

function acquired({ session, pod, waitedMs, ...report }: Of<'acquired'>): Telling[] {
  const wait = `a wait of ${seconds(waitedMs)}`;
  const onPod = normal('LockAcquired', `acquired lock ${report.lock} after ${wait}`);
  return [
    aboutLock(report, normal('Acquired', `granted to session ${session} after ${wait}`)),
    ...aboutPod(report.namespace, pod, onPod),
  ];
}

function lost({ how, by, session: { name }, pod, holders, ...report }: Of<'lost'>): Telling[] {
  const names: Readonly<Record<string, string>> = {
    '': 'somebody who edited or deleted its Lease',
    [REVOKER.repair]: 'leasehold release --force',
  };
  const whom = names[by] ?? by;
  const silence = 'was not renewed for its ttl';
  const end = 'as its supervisor reported the end of its process';
  const [onLock, why] = {
    expired: [
      warning('Expired', `session ${name} of its holder ${silence}; ${next(holders)}`),
      `its session ${name} ${silence}`,
    ],
    ended: [
      normal('Reclaimed', `reclaimed from session ${name}, ${end}; ${next(holders)}`),
      'its process has ended',
    ],
    stolen: [
      warning('Stolen', `taken from session ${name} by ${whom}; ${next(holders)}`),
      `it was taken away by ${whom}`,
    ],
  }[how] as [Notice, string];
  return [
    // `leasehold release --force` writes its own Event about the lock.
    ...(by === REVOKER.repair ? [] : [aboutLock(report, onLock)]),
    ...aboutPod(report.namespace, pod, warning('LockLost', `lost lock ${report.lock}: ${why}`)),
  ];
}

const BEHIND: Readonly<Record<StuckBehind, string>> = {
  alive: 'which renews, so its process is at work or hangs',
  silent: 'which does not renew but was not revoked',
  blank: 'which was revoked, but its lock was not settled',
  missing: 'which does not exist',
  nobody: 'although nobody holds the lock',
  unreadable: 'as its holder cannot be read: see leasehold doctor',
};

function stuck({ session, pod, waiting, behind, holder, ...report }: Of<'stuck'>): Telling[] {
  const others = waiting > 1 ? ` (${String(waiting)} wait)` : '';
  const what = `${holder === undefined ? '' : `behind session ${holder}, `}${BEHIND[behind]}`;
  const message = `the queue does not move: session ${session} is next${others}, ${what}`;
  const onPod = `first in the queue of lock ${report.lock}, which does not move: ${what}`;
  return [
    aboutLock(report, warning('WaiterStuck', message)),
    ...aboutPod(report.namespace, pod, warning('WaiterStuck', onPod)),
  ];
}

function released({ namespace, lease: name, leaseUid: uid, proof }: Of<'released'>): Telling[] {
  const message = `released for its leader ${proof.holder}: ${causeOf(proof)}`;
  const pod = { name: proof.pod, uid: proof.podUid };
  return [
    aboutLock({ namespace, lock: name, lockUid: uid }, warning('LeaderReleased', message)),
    ...aboutPod(namespace, pod, warning('LeaderReleased', `Lease ${name} was ${message}`)),
  ];
}

function aboutLock({ namespace, lock: name, lockUid: uid }: LockRef, notice: Notice): Telling {
  const subject = { apiVersion: LEASE_API_VERSION, kind: 'Lease', namespace, name, uid };
  return { subject, notice };
}

function aboutPod(namespace: string, pod: PodRef | undefined, notice: Notice): Telling[] {
  return pod ? [{ subject: { apiVersion: 'v1', kind: 'Pod', namespace, ...pod }, notice }] : [];
}

function next(holders: readonly { session: string }[]): string {
  if (holders.length === 0) return 'nobody holds it now';
  return `held by ${holders.map(({ session }) => session).join(', ')} now`;
}

function seconds(milliseconds: number): string {
  return `${(milliseconds / 1_000).toFixed(milliseconds < 10_000 ? 1 : 0)} s`;
}

function causeOf({ pod, container, reason, exitCode, finishedAt }: ContainerEnd): string {
  const how = [reason, exitCode === undefined ? '' : `exit code ${String(exitCode)}`];
  const detail = how.filter((part) => part !== '').join(', ');
  const when = new Date(finishedAt).toISOString();
  return `container ${container} of Pod ${pod} ended at ${when}${detail === '' ? '' : ` (${detail})`}`;
}
