import {
  checkElection,
  createdSpec,
  isFree,
  lastStood,
  statedDuration,
  takenOver,
  transferTarget,
  withContainer,
  withLeaderLabel,
  withPrincipal,
  withPublished,
} from '../../protocol/election-lease.ts';
import { LeaseholdError } from '../../util/errors.ts';
import { microTime, NAME_ANNOTATION, type Lease } from '../../protocol/lease.ts';
import { Wakeup } from '../../util/wakeup.ts';
import { LeaseView } from '../../kube/lease/lease-view.ts';
import { isConflict, isMissing, type Failure, type LeaseOutcome } from '../../kube/outcome.ts';
import { Trouble } from '../../kube/lease/trouble.ts';
import type { LeaderSighting } from './observe.ts';
import type { OwnCandidate } from './own-candidate.ts';

/**
 * How often the Lease is read beside the watch. Also keeps the connection open over which the Lease will be taken: a
 * new one costs more than the rest of a change of leaders. So it is read once at first, and more often than idle
 * connections are closed.
 */
const POLL_MS = 45_000;
/** How often the Lease is read until the watch has told a first state: after an outage a watch connects late. */
const FIRST_POLL_MS = 1_000;
/** How long older candidates leave a free Lease to younger ones: enough to take it, on a busy machine too. */
const HEAD_START_MS = 100;

/** The Lease as a candidate has taken it, and when the write was sent. */
export interface Won {
  readonly lease: Lease;
  readonly sentAt: number;
}

/**
 * Waits until the Lease can be taken, and takes it. It can be when it is free or missing, and when the leader has not
 * been seen to renew it for the lease duration, measured on this process's clock.
 *
 * Each write by which it takes the Lease has another `acquireTime`, by which it recognises a write that the API server has
 * stored although its answer was lost.
 */
export class Campaign {
  readonly #candidate: OwnCandidate;
  readonly #sighting: LeaderSighting;
  readonly #value: string | undefined;
  readonly #signal: AbortSignal;
  readonly #view: LeaseView;
  readonly #trouble: Trouble;
  readonly #wakeup = new Wakeup();
  #pollAt: number;
  #hasPolled = false;
  /** When each write of unknown outcome was sent, by its acquireTime. */
  readonly #doubtful = new Map<string, number>();

  constructor(
    candidate: OwnCandidate,
    sighting: LeaderSighting,
    value: string | undefined,
    signal: AbortSignal,
  ) {
    const { api, parts, name } = candidate.context;
    this.#candidate = candidate;
    this.#sighting = sighting;
    this.#value = value;
    this.#signal = signal;
    this.#view = new LeaseView(api, name.lease, parts);
    const most = candidate.settings.retryPeriod;
    this.#trouble = new Trouble(candidate.context, name.lease, { most });
    this.#pollAt = this.#now + FIRST_POLL_MS;
  }

  /**
   * After an abort it may still return a term: a write that was under way has won it. The caller must release it, or
   * nobody leads until it has expired.
   *
   * @throws LeaseholdError `ABORTED`, `FOREIGN_LEASE`, or of a refusal
   */
  async run(): Promise<Won> {
    const signal = this.#signal;
    const unsubscribe = this.#view.subscribe(this.#wakeup.wake);
    const unfollow = this.#candidate.subscribe(this.#wakeup.wake);
    signal.addEventListener('abort', this.#wakeup.wake);
    this.#view.startWatch();
    try {
      while (!signal.aborted) {
        const won = await this.#round();
        if (won) return won;
      }
      const won = this.#recognise(this.#view.state()?.lease);
      if (won) return won;
      throw new LeaseholdError('ABORTED', 'the campaign was aborted', { cause: signal.reason });
    } finally {
      unsubscribe();
      unfollow();
      signal.removeEventListener('abort', this.#wakeup.wake);
      this.#view.stopWatch();
    }
  }

  /** Acts on the Lease as it is known now, or waits for news of it. */
  async #round(): Promise<Won | undefined> {
    const state = this.#view.state();
    const refusal = this.#trouble.ofWatch(this.#view);
    if (!state) {
      if (refusal) throw refusal;
      await this.#readFirst();
      return undefined;
    }
    const { lease } = state;
    if (lease) {
      checkElection(lease);
      this.#candidate.compareDuration(lease);
    }
    const own = this.#recognise(lease);
    if (own) return own;
    const isLed = lease !== undefined && !isFree(lease);
    const freeAt = lease ? (isLed ? this.#expiresAt(lease) : this.#leftAloneUntil(lease)) : 0;
    const takeAt = Math.max(this.#candidate.mayLeadFrom, freeAt);
    if (this.#now >= takeAt) return isLed ? this.#takeIfExpired() : this.#take(lease);
    // There is nothing to write, so that earlier trouble is over. A successful read would not show that.
    this.#trouble.over();
    if (!this.#hasPolled) this.#pollAt = this.#now;
    const askAt = isLed ? this.#askToResign(lease) : Number.POSITIVE_INFINITY;
    await this.#sleepUntil(Math.min(takeAt, askAt, this.#pollAt));
    await this.#pollIfDue();
    return undefined;
  }

  /** The watch has not told a first state yet. */
  async #readFirst(): Promise<void> {
    await this.#sleepUntil(this.#pollAt);
    const read = await this.#pollIfDue(FIRST_POLL_MS);
    if (!read || read.kind === 'done' || isMissing(read)) return;
    this.#pollAt = this.#now + this.#trouble.met(read, 'read');
  }

  /** Asks a leader of lower priority to resign, if it is time. Returns when to come back for that. */
  #askToResign(lease: Lease): number {
    const { preemption, mayLeadFrom } = this.#candidate;
    const askAt = preemption?.dueAt(lease, mayLeadFrom) ?? Number.POSITIVE_INFINITY;
    if (this.#now < askAt) return askAt;
    void preemption?.ask(lease, this.#signal).finally(this.#wakeup.wake);
    return Number.POSITIVE_INFINITY;
  }

  /** Reads the Lease before it takes it from a leader that seems dead: perhaps only the watch is silent. */
  async #takeIfExpired(): Promise<Won | undefined> {
    const read = await this.#read();
    if (read.kind === 'done') {
      return this.#now >= this.#expiresAt(read.body) ? this.#take(read.body) : undefined;
    }
    if (!isMissing(read)) await this.#afterTrouble(read);
    return undefined;
  }

  async #take(lease: Lease | undefined): Promise<Won | undefined> {
    const sentAt = this.#now;
    const outcome = await this.#send(lease, sentAt);
    if (outcome.kind === 'done') return { lease: outcome.body, sentAt };
    if (isConflict(outcome) || (isMissing(outcome) && lease)) {
      const read = await this.#read();
      // Without a pause, the same write would meet the same conflict.
      if (read.kind !== 'done' && !isMissing(read)) await this.#afterTrouble(read);
      return undefined;
    }
    const { principal } = this.#candidate.context;
    if (outcome.kind === 'refused' && principal.learn(outcome.message)) return undefined;
    await this.#afterTrouble(outcome);
    return undefined;
  }

  async #send(lease: Lease | undefined, sentAt: number): Promise<LeaseOutcome> {
    const { api } = this.#candidate.context;
    const acquireTime = this.#nextAcquireTime();
    const next = this.#taken(lease, acquireTime);
    this.#announce(acquireTime);
    const limits = this.#limits();
    const outcome = await (lease ? api.replace(next, limits) : api.create(next, limits));
    if (outcome.kind === 'unknown' && outcome.sent) this.#doubtful.set(acquireTime, sentAt);
    else if (outcome.kind !== 'done') this.#failed(acquireTime);
    return outcome;
  }

  /**
   * The term that a write of unknown outcome has won, if the Lease shows that. Undefined if its renew deadline has
   * passed: then the Lease is taken over like that of any other leader.
   */
  #recognise(lease: Lease | undefined): Won | undefined {
    const { context, settings } = this.#candidate;
    const sentAt = this.#doubtful.get(lease?.spec?.acquireTime ?? '');
    if (!lease || sentAt === undefined || lease.spec?.holderIdentity !== settings.identity) {
      return undefined;
    }
    const isOver = context.parts.clock.now() >= sentAt + settings.renewDeadline;
    return isOver ? undefined : { lease, sentAt };
  }

  #taken(lease: Lease | undefined, acquireTime: string): Lease {
    const { identity, leaseSeconds, leaderLabel, priority } = this.#candidate.settings;
    const { api, name, principal, container } = this.#candidate.context;
    const isRenamed = name.lease !== name.original;
    const created = {
      metadata: {
        name: name.lease,
        namespace: api.namespace,
        ...(isRenamed ? { annotations: { [NAME_ANNOTATION]: name.original } } : {}),
      },
      spec: createdSpec(identity, leaseSeconds, acquireTime),
    };
    const taken = lease ? takenOver(lease, identity, leaseSeconds, acquireTime) : created;
    const labelled = leaderLabel ? withLeaderLabel(taken) : taken;
    return withPrincipal(
      withPublished(withContainer(labelled, container), { value: this.#value, priority }),
      principal.value,
    );
  }

  #announce(acquireTime: string): void {
    const { announcer, name } = this.#candidate.context;
    const { identity } = this.#candidate.settings;
    announcer.termBegan({ election: name.lease, identity, acquireTime });
  }

  /** This write was not done. The last one of unknown outcome still may be, so that is announced again. */
  #failed(acquireTime: string): void {
    const { announcer, name } = this.#candidate.context;
    const doubtful = [...this.#doubtful.keys()].at(-1);
    if (doubtful === undefined) announcer.termEnded(name.lease, acquireTime);
    else this.#announce(doubtful);
  }

  #nextAcquireTime(): string {
    let wall = this.#candidate.context.parts.clock.wall();
    while (this.#doubtful.has(microTime(wall))) wall += 0.001;
    return microTime(wall);
  }

  async #afterTrouble(outcome: Failure): Promise<void> {
    await this.#trouble.waitOrWake(outcome, 'write', this.#wakeup, this.#signal);
    await this.#read();
  }

  #leftAloneUntil(lease: Lease): number {
    const { since, settings } = this.#candidate;
    const { identity, retryPeriod } = settings;
    const wait = standsBackFor(lease, { identity, stood: this.#now - since, retryPeriod });
    return this.#sighting.see(lease, this.#now) + wait;
  }

  /** Never sooner than the own lease duration: an edited Lease must not make a living leader look dead. */
  #expiresAt(lease: Lease): number {
    const { leaseSeconds, leaseDuration } = this.#candidate.settings;
    const since = this.#sighting.see(lease, this.#now);
    const stated = statedDuration(lease, leaseSeconds);
    return since + Math.max(stated, leaseDuration);
  }

  async #pollIfDue(deadline?: number): Promise<LeaseOutcome | undefined> {
    if (this.#now < this.#pollAt) return undefined;
    this.#pollAt = this.#now + POLL_MS;
    this.#hasPolled = true;
    return this.#read(deadline);
  }

  /** Uses the connection of the writes, which so stays open. */
  #read(deadline?: number): Promise<LeaseOutcome> {
    return this.#view.read(this.#limits(deadline));
  }

  /** If the connection is dead, a term that was won over it is found in time to lead. */
  #limits(deadline = this.#candidate.settings.renewDeadline / 2) {
    return { lane: 'heartbeats', deadline } as const;
  }

  #sleepUntil(moment: number): Promise<void> {
    return this.#wakeup.sleep(this.#candidate.context.parts.clock, moment - this.#now);
  }

  get #now(): number {
    return this.#candidate.context.parts.clock.now();
  }
}

/**
 * For how long a candidate leaves a free Lease to others. If the last leader named a successor, the others wait for a
 * retry period. If the last leader left because its process ended, older candidates give younger ones a head start: in a
 * rolling update, the oldest processes are the next to end.
 *
 * @param candidate - times in milliseconds
 */
export function standsBackFor(
  lease: Lease,
  candidate: { readonly identity: string; readonly stood: number; readonly retryPeriod: number },
): number {
  const target = transferTarget(lease);
  if (target !== undefined) {
    return isCandidate(candidate.identity, target) ? 0 : candidate.retryPeriod;
  }
  const stood = lastStood(lease);
  return stood === undefined || candidate.stood < stood / 2 ? 0 : HEAD_START_MS;
}

/** Whether `target` names this candidate, by its identity or by its Pod. */
export function isCandidate(identity: string, target: string): boolean {
  return identity === target || identity.startsWith(`${target}_`);
}
