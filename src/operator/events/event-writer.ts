import { CACHE_FAILED, CACHE_RECOVERED } from '../../diagnosis/operator-cache.ts';
import {
  repeatEvent,
  writeEvent,
  type EventSubject,
  type Notice,
} from '../../kube/kubernetes-events.ts';
import { MAX_TIMEOUT_MS, REVOKER } from '../../kube/lease/lease-api.ts';
import { isMissing, type Outcome } from '../../kube/outcome.ts';
import type { Requests } from '../../kube/transport/requests.ts';
import { LEASE_API_VERSION } from '../../protocol/lease.ts';
import type { Clock } from '../../util/clock.ts';
import { BestEffortQueue } from '../best-effort-queue.ts';
import { EVENT_WRITES } from '../concurrency.ts';
import type { ContainerEnd } from '../../protocol/death-proof.ts';
import { RateLimiter } from '../rate-limiter.ts';
import { EventSeries, type Admitted } from './event-series.ts';
import { podLockNotices } from './pod-lock-notices.ts';
import type { LockRef, PodRef, Report } from './report.ts';
import type { NodeShutdown } from '../proofs/node-shutdown.ts';

/** Once this many Events are queued, a namespace that has its share of them loses further ones. */
const MAX_QUEUED = 2_000;
/** The same limit for Events that are not warnings. */
const MAX_QUEUED_NORMAL = 1_000;
/**
 * The rate limit for writing Events. It protects the API server, and is high enough to write all Events about a failed
 * node within seconds.
 */
const RATE = { burst: 200, perSecond: 50 };

/**
 * Increments the metric for Events. `dropped` means that the Event's object exceeded its rate limit, or that the queue
 * was full.
 */
type EventCounter = (reason: string, result: 'written' | 'failed' | 'dropped') => void;

/** Writes Events about what the operator does, for `kubectl describe` of the Lease and the Pod. */
export class EventWriter {
  readonly #requests: Pick<Requests, 'request'>;
  readonly #clock: Clock;
  readonly #count: EventCounter;
  readonly #series: EventSeries;
  readonly #queue: BestEffortQueue;
  readonly #stopping = new AbortController();
  /** The last started write of each Event that is being written. */
  readonly #writing = new Map<string, Promise<void>>();

  constructor(requests: Requests, clock: Clock, count: EventCounter = () => undefined) {
    // Nobody waits for an Event, so its write may outlast a slow webhook.
    this.#requests = {
      request: (request) => requests.request({ ...request, deadline: MAX_TIMEOUT_MS }),
    };
    this.#clock = clock;
    this.#count = count;
    this.#series = new EventSeries(clock);
    this.#queue = new BestEffortQueue(new RateLimiter(clock, RATE), EVENT_WRITES);
  }

  report(report: Report): void {
    const { signal } = this.#stopping;
    if (signal.aborted) return;
    for (const { subject, notice } of noticesOf(report)) {
      const { namespace } = subject;
      const limit = notice.type === 'Normal' ? MAX_QUEUED_NORMAL : MAX_QUEUED;
      const admitted = this.#queue.hasRoom(namespace, limit) && this.#series.admit(subject, notice);
      if (admitted) this.#queue.add(namespace, () => this.#writeInOrder(subject, admitted), signal);
      else this.#count(notice.reason, 'dropped');
    }
  }

  /** Drops all Events that are not written yet. */
  stop(): void {
    this.#stopping.abort();
  }

  /** A repetition patches the Event, so it must not overtake the write that creates it. */
  async #writeInOrder(subject: EventSubject, admitted: Admitted): Promise<void> {
    const { name } = admitted.event;
    const previous = this.#writing.get(name) ?? Promise.resolve();
    const writing = previous.then(() => this.#write(subject, admitted));
    this.#writing.set(name, writing);
    await writing;
    if (this.#writing.get(name) === writing) this.#writing.delete(name);
  }

  async #write(subject: EventSubject, { notice, event }: Admitted): Promise<void> {
    if (this.#stopping.signal.aborted) return;
    const wall = this.#clock.wall();
    let outcome: Outcome<unknown> | undefined;
    if (event.count > 1) outcome = await repeatEvent(this.#requests, event, notice, wall);
    const isForbidden = outcome?.kind === 'refused' && outcome.status === 403;
    // Create a new Event for the first occurrence. Also create one if the patch was forbidden or found no Event to
    // update.
    if (!outcome || isForbidden || isMissing(outcome)) {
      const written = isForbidden ? undefined : event;
      outcome = await writeEvent(this.#requests, subject, notice, wall, written);
    }
    this.#count(notice.reason, outcome.kind === 'done' ? 'written' : 'failed');
  }
}

/** An Event, and the object that it is about. */
interface SubjectNotice {
  readonly subject: EventSubject;
  readonly notice: Notice;
}

type ReportOf<Type extends Report['type']> = Extract<Report, { type: Type }>;

/** Converts a report into Events. `docs/reference/telemetry.md` explains each reason. */
export function noticesOf(report: Report): SubjectNotice[] {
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
    case 'cache-status':
      return cacheStatus(report);
    default:
      return podLockNotices(report);
  }
}

const normal = (reason: string, message: string): Notice => ({ type: 'Normal', reason, message });
const warning = (reason: string, message: string): Notice => ({ type: 'Warning', reason, message });

function revoked({ session, proof }: ReportOf<'revoked'>): SubjectNotice[] {
  const why = proof ? causeOf(proof) : 'its process did not renew it within the TTL';
  const notice = warning('SessionRevoked', `session ${session.name} was revoked: ${why}`);
  const pod = proof && { name: proof.pod, uid: proof.podUid };
  const subject = { apiVersion: LEASE_API_VERSION, kind: 'Lease', ...session };
  return [{ subject, notice }, ...aboutPod(session.namespace, pod, notice)];
}

function settled({
  held,
  holders,
  session,
  proof,
  ...report
}: ReportOf<'settled'>): SubjectNotice[] {
  // Write no Event if the dead session was only a waiter, or if the lock had no waiters and so was deleted.
  if (!held || holders.length === 0) return [];
  const from = session ? ` from session ${session.name}` : ' from a session that does not exist';
  const why = proof ? `, because ${causeOf(proof)}` : '';
  return [aboutLock(report, normal('Reclaimed', `reclaimed${from}${why}; ${next(holders)}`))];
}

function acquired({ session, pod, waitedMs, ...report }: ReportOf<'acquired'>): SubjectNotice[] {
  const wait = `a wait of ${seconds(waitedMs)}`;
  const onPod = normal('LockAcquired', `acquired lock ${report.lock} after ${wait}`);
  return [
    aboutLock(report, normal('Acquired', `granted to session ${session} after ${wait}`)),
    ...aboutPod(report.namespace, pod, onPod),
  ];
}

function lost({
  how,
  by,
  session: { name },
  pod,
  holders,
  ...report
}: ReportOf<'lost'>): SubjectNotice[] {
  const names: Readonly<Record<string, string>> = {
    '': 'somebody who edited or deleted its Lease',
    [REVOKER.repair]: 'leasehold release --force',
  };
  const actor = names[by] ?? by;
  const silence = 'was not renewed within its TTL';
  const end = 'because its supervisor reported that the process has exited';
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
      warning('Stolen', `taken from session ${name} by ${actor}; ${next(holders)}`),
      `it was taken away by ${actor}`,
    ],
  }[how] as [Notice, string];
  return [
    // `leasehold release --force` writes its own Event about the lock.
    ...(by === REVOKER.repair ? [] : [aboutLock(report, onLock)]),
    ...aboutPod(report.namespace, pod, warning('LockLost', `lost lock ${report.lock}: ${why}`)),
  ];
}

function stuck({ pod, cause, remedy, ...report }: ReportOf<'stuck'>): SubjectNotice[] {
  const message = `${cause}. Remedy: ${remedy}`;
  return [
    aboutLock(report, warning('WaiterStuck', message)),
    ...aboutPod(report.namespace, pod, warning('WaiterStuck', message)),
  ];
}

function released({
  namespace,
  lease: name,
  leaseUid: uid,
  proof,
}: ReportOf<'released'>): SubjectNotice[] {
  const message = `released for its leader ${proof.holder}: ${causeOf(proof)}`;
  const pod = { name: proof.pod, uid: proof.podUid };
  return [
    aboutLock({ namespace, lock: name, lockUid: uid }, warning('LeaderReleased', message)),
    ...aboutPod(namespace, pod, warning('LeaderReleased', `Lease ${name} was ${message}`)),
  ];
}

function cacheStatus({
  namespace,
  election,
  uid,
  failure,
}: ReportOf<'cache-status'>): SubjectNotice[] {
  const notice =
    failure === undefined
      ? normal(CACHE_RECOVERED, 'the operator lists and watches Pods and locks again')
      : warning(CACHE_FAILED, failure);
  return [aboutLock({ namespace, lock: election, lockUid: uid }, notice)];
}

function aboutLock(
  { namespace, lock: name, lockUid: uid }: LockRef,
  notice: Notice,
): SubjectNotice {
  const subject = { apiVersion: LEASE_API_VERSION, kind: 'Lease', namespace, name, uid };
  return { subject, notice };
}

function aboutPod(namespace: string, pod: PodRef | undefined, notice: Notice): SubjectNotice[] {
  return pod ? [{ subject: { apiVersion: 'v1', kind: 'Pod', namespace, ...pod }, notice }] : [];
}

function next(holders: readonly { session: string }[]): string {
  if (holders.length === 0) return 'nobody holds it now';
  return `held by ${holders.map(({ session }) => session).join(', ')} now`;
}

function seconds(milliseconds: number): string {
  return `${(milliseconds / 1_000).toFixed(milliseconds < 10_000 ? 1 : 0)} s`;
}

function causeOf(proof: ContainerEnd | NodeShutdown): string {
  if ('node' in proof) return `node ${proof.node} of Pod ${proof.pod} is out of service`;
  const { pod, container, reason, exitCode, finishedAt } = proof;
  const how = [reason, exitCode === undefined ? '' : `exit code ${exitCode}`];
  const detail = how.filter((part) => part !== '').join(', ');
  const when = new Date(finishedAt).toISOString();
  return `container ${container} of Pod ${pod} ended at ${when}${detail === '' ? '' : ` (${detail})`}`;
}
