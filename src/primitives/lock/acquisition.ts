import { unlessAborted } from '../../util/abort.ts';
import { LeaseholdError, textOf } from '../../util/errors.ts';
import { parseRecord, type LockRecord } from '../../protocol/record.ts';
import { Wakeup } from '../../util/wakeup.ts';
import { isConflict, isMissing, type Failure } from '../../kube/outcome.ts';
import { Freshness } from '../../kube/lease/freshness.ts';
import { Trouble } from '../../kube/lease/trouble.ts';
import { checkUndisputed, isDisputed } from './disagreement.ts';
import type { Attempt, Grant, LockTarget } from './context.ts';
import { LongQueue, MOST_REST_MS, MOST_WAITING, NEAR } from './long-queue.ts';
import { Observation } from './observation.ts';
import { concerns, place, type Place } from './place.ts';
import { release } from './release.ts';
import {
  create,
  entering,
  join,
  leaveQueue,
  settleNow,
  writeSettlement,
  type NotCreated,
} from './writes.ts';

/** How often a waiter reads the record in case the watch is silent: one that misses its grant holds up all others. */
const POLL_MS = 60_000;
const POLL_NEXT_MS = 12_000;
const POLL_PER_PLACE_MS = 1_000;
/** After a refused CREATE the watch has this time to show the record; then the waiter reads it. */
const REREAD_MS = 1_000;
/** After so many conflicts with others that enter, a process queues: then one write lets all of them in. */
const MOST_ENTER_CONFLICTS = 2;

type Step = <T>(task: () => T) => T;

/** Who waits for an acquisition. */
interface Waiting {
  /** Called with each attempt before its first request. */
  readonly begins: (attempt: Attempt) => void;
  /** Runs one step in the async context of the call that waits for it. Other calls may take its place. */
  readonly step?: Step;
}

/**
 * Acquires the lock, and waits for it as long as that takes. If the session is lost meanwhile, it tries again with another.
 *
 * @throws LeaseholdError `ABORTED` when `signal` has aborted and the entry was taken back; `FOREIGN_LEASE`,
 * `UNREADABLE_RECORD`, or of a refusal
 */
export async function acquire(
  target: LockTarget,
  signal: AbortSignal,
  data: string | undefined,
  { begins, step = (task) => task() }: Waiting,
): Promise<Grant> {
  for (;;) {
    const session = await unlessAborted(target.context.sessions.current(), signal);
    if (!session || signal.aborted) throw givenUp();
    const attempt = session.newAttempt(target.name.lease, data);
    begins(attempt);
    const { view } = target;
    const mayBeFree = !view.watching && !view.state()?.lease;
    // Most locks are free, and then this is all that it takes.
    const created = mayBeFree ? await step(() => create(target, attempt)) : undefined;
    const grant =
      created && !('failure' in created)
        ? created
        : await new Acquisition(target, attempt, signal, step, created).run();
    // Checked after the record was read: the process may have been paused meanwhile, and the session have ended.
    if (grant && session.valid) return grant;
    attempt.leave();
    // Otherwise others would wait for this entry for a ttl.
    if (session.isDeleted) await release(target, attempt);
  }
}

function givenUp(): LeaseholdError {
  return new LeaseholdError('ABORTED', 'the wait was given up');
}

/**
 * Waits for a lock that is not known to be free: the loop of a waiter, level-triggered. Each round looks at the record
 * as it is last known and does the one thing that it calls for. If the record has changed, the API server refuses the
 * write, and the next round looks again.
 *
 *     missing          create it, naming only myself
 *     I am a holder    hold
 *     I am not in it   join the queue
 *     somebody dead, or capacity free    settle
 *     otherwise        wait for a change
 */
class Acquisition {
  readonly #target: LockTarget;
  readonly #attempt: Attempt;
  readonly #wakeup = new Wakeup();
  readonly #observation: Observation;
  readonly #longQueue: LongQueue;
  readonly #trouble: Trouble;
  readonly #freshness: Freshness;
  readonly #signal: AbortSignal;
  readonly #step: Step;
  readonly #notCreated: NotCreated | undefined;
  /** The uid of the record that has, or may have, an entry of this attempt. */
  #joinedUid: string | undefined;
  #seen: bigint | undefined;
  #enterConflicts = 0;
  #readAt: number;

  constructor(
    target: LockTarget,
    attempt: Attempt,
    signal: AbortSignal,
    step: Step,
    notCreated: NotCreated | undefined,
  ) {
    this.#target = target;
    this.#attempt = attempt;
    this.#signal = signal;
    this.#step = step;
    this.#notCreated = notCreated;
    this.#freshness = new Freshness(target.view, notCreated?.changes);
    this.#readAt = target.context.parts.clock.now();
    this.#observation = new Observation(target, this.#attempt, this.#wakeup.wake);
    this.#longQueue = new LongQueue(target);
    const { lease } = target.name;
    this.#trouble = new Trouble(target.context, lease, { what: `lock ${lease}` });
  }

  /** Resolves with undefined if the session was lost. A grant counts only if the session is still valid after it. */
  async run(): Promise<Grant | undefined> {
    const { view } = this.#target;
    const { session } = this.#attempt;
    const signal = this.#signal;
    const wake = this.#wakeup.wake;
    const unsubscribe = view.subscribe(wake);
    session.signal.addEventListener('abort', wake);
    signal.addEventListener('abort', wake);
    // If it has aborted already, there will be no event.
    if (signal.aborted || session.signal.aborted) wake();
    try {
      const refused = this.#notCreated;
      if (refused) await this.#step(() => this.#afterRefusal(refused));
      for (;;) {
        if (signal.aborted) throw givenUp();
        if (!session.valid) return undefined;
        const grant = await this.#step(() => this.#round());
        if (grant) return grant;
      }
    } catch (error) {
      await this.#withdraw();
      throw error;
    } finally {
      unsubscribe();
      session.signal.removeEventListener('abort', wake);
      signal.removeEventListener('abort', wake);
      this.#observation.stop();
    }
  }

  /** Takes the entry back. If it was granted the lock meanwhile, it releases that. */
  async #withdraw(): Promise<void> {
    const joinedUid = this.#joinedUid;
    this.#attempt.leave();
    if (joinedUid !== undefined) await leaveQueue(this.#target, this.#attempt, joinedUid);
    if (joinedUid !== undefined || this.#attempt.doubtful) {
      await release(this.#target, this.#attempt);
    } else {
      this.#attempt.gone();
    }
  }

  async #round(): Promise<Grant | undefined> {
    const { view } = this.#target;
    view.startWatch();
    if (!view.known || this.#freshness.isStale) return this.#untilFresh();
    const found = await this.#placeNow();
    if (!found) return undefined;
    this.#observation.look(found);
    switch (found.kind) {
      case 'missing':
        return this.#create();
      case 'holding':
        return { attempt: this.#attempt, version: found.version, how: 'granted' };
      case 'absent':
        return this.#joinOrStayOut(found);
      case 'waiting':
        return this.#waitInQueue(found);
    }
  }

  /** Waits for the watch. If the view stays stale, it reads the record. */
  async #untilFresh(): Promise<undefined> {
    await this.#sleep(this.#freshness.isStale ? REREAD_MS : POLL_MS);
    const refusal = this.#trouble.ofWatch(this.#target.view);
    if (refusal) throw refusal;
    if (!this.#freshness.isStale) return;
    const read = await this.#freshness.read();
    if (read.kind === 'unknown') await this.#untilRetry(read, 'read');
  }

  /** Where the attempt is in the record. The view may be old, so that it reads the record before it believes an error. */
  async #placeNow(): Promise<Place | undefined> {
    const { view } = this.#target;
    try {
      return view.state() && place(view, this.#attempt);
    } catch {
      const read = await view.read();
      if (read.kind !== 'unknown') return place(view, this.#attempt);
      await this.#untilRetry(read, 'read');
      return undefined;
    }
  }

  async #create(): Promise<Grant | undefined> {
    const created = await create(this.#target, this.#attempt);
    return 'failure' in created ? this.#afterRefusal(created) : created;
  }

  async #afterRefusal({ failure, changes }: NotCreated): Promise<undefined> {
    this.#noteDoubt('create', failure);
    // Somebody holds the lock. The watch tells who, and often has done so already.
    if (isConflict(failure)) this.#freshness.refused(changes);
    else await this.#untilRetry(failure, 'create');
  }

  async #joinOrStayOut(found: Place & { kind: 'absent' }): Promise<Grant | undefined> {
    this.#seen ??= found.version;
    if (isDisputed(this.#target, found.record)) {
      await checkUndisputed(this.#target, found.record, this.#signal);
    }
    if (await this.#settleIfDue(found)) return undefined;
    if (await this.#enter(found.record)) return undefined;
    const waiting = found.record.queue.length;
    if (waiting >= MOST_WAITING) this.#longQueue.stayOut(waiting);
    if (this.#longQueue.outFor > 0 && waiting > 0) {
      this.#target.view.rest(MOST_REST_MS);
      await this.#sleep(Math.min(this.#longQueue.outFor, POLL_MS));
      return undefined;
    }
    return this.#join(found.record.uid);
  }

  /** Enters beside the present holders by one write, if the mode allows it. Returns whether it has tried. */
  async #enter(record: LockRecord): Promise<boolean> {
    if (this.#enterConflicts >= MOST_ENTER_CONFLICTS) return false;
    const settlement = entering(this.#target, this.#attempt, record);
    if (!settlement) return false;
    // As after a join: if the caller gives up meanwhile, the entry is taken out.
    this.#joinedUid = record.uid;
    const outcome = await writeSettlement(this.#target, record, settlement);
    if (outcome.kind === 'done') return true;
    this.#noteDoubt('enter', outcome);
    if (isConflict(outcome) || isMissing(outcome)) this.#enterConflicts += 1;
    await this.#afterFailure(outcome, 'join the holders of');
    return true;
  }

  async #join(uid: string): Promise<undefined> {
    const { context, name, view } = this.#target;
    this.#joinedUid = uid;
    const outcome = await join(this.#target, this.#attempt, uid, this.#seen ?? 0n);
    if (outcome.kind !== 'done') {
      this.#noteDoubt('join', outcome);
      await this.#afterFailure(outcome, 'join the queue of');
      return;
    }
    this.#trouble.over();
    view.wrote(outcome.body);
    const found = place(view, this.#attempt);
    if (found.kind !== 'waiting') return;
    const { id: attempt } = this.#attempt;
    const position = found.index;
    context.parts.observe({ type: 'waiting', lock: name.original, attempt, position });
    // Of those who join at the same time, each later one finds one more in its answer.
    const waiting = parseRecord(outcome.body).queue.length;
    if (waiting <= MOST_WAITING) return;
    this.#longQueue.stayOut(waiting);
    await leaveQueue(this.#target, this.#attempt, found.record.uid);
  }

  async #waitInQueue(found: Place & { kind: 'waiting' }): Promise<undefined> {
    if (await this.#settleIfDue(found)) return;
    this.#longQueue.rest(found.index);
    const { clock } = this.#target.context.parts;
    const poll = Math.min(POLL_MS, POLL_NEXT_MS + found.index * POLL_PER_PLACE_MS);
    const untilPoll = Math.max(0, this.#readAt + poll - clock.now());
    const until = clock.now() + this.#observation.untilNextLook(untilPoll);
    // If an event concerns only others, it sleeps on without parsing the event.
    do await this.#sleep(until - clock.now());
    while (clock.now() < until && found.index <= NEAR && !this.#isConcerned());
    if (clock.now() >= this.#readAt + poll) {
      await this.#target.view.read();
      this.#readAt = clock.now();
    }
  }

  #isConcerned(): boolean {
    if (this.#signal.aborted || !this.#attempt.session.valid) return true;
    return this.#observation.changed || concerns(this.#target, this.#attempt.id);
  }

  async #settleIfDue(found: Place & { kind: 'absent' | 'waiting' }): Promise<boolean> {
    const settlement = this.#observation.due(found);
    if (!settlement) return false;
    const outcome = await settleNow(this.#target, found.record, settlement);
    if (outcome.kind === 'done') this.#trouble.over();
    else await this.#afterFailure(outcome, 'settle');
    return true;
  }

  async #afterFailure(failure: Failure, action: string): Promise<void> {
    if (!isConflict(failure) && !isMissing(failure)) {
      await this.#untilRetry(failure, action);
      return;
    }
    // Without a pause, a conflict that cannot be looked into would be met again and again.
    const read = await this.#target.view.read();
    if (read.kind !== 'done' && !isMissing(read)) await this.#untilRetry(read, 'read');
  }

  /** If nobody knows what became of a request that adds the entry, it may take effect at any later time. */
  #noteDoubt(request: string, failure: Failure): void {
    if (failure.kind !== 'unknown' || !failure.sent) return;
    this.#attempt.doubtful = true;
    const { context, name } = this.#target;
    const { id: attempt } = this.#attempt;
    const error = textOf(failure.error);
    context.parts.observe({ type: 'doubt', lock: name.original, attempt, request, error });
  }

  /** Waits until it is worth trying again, or until there is something new to look at. */
  async #untilRetry(failure: Failure, action: string): Promise<void> {
    await this.#trouble.waitOrWake(failure, action, this.#wakeup, this.#signal);
    if (failure.kind === 'unknown') await this.#target.view.read();
  }

  #sleep(delay: number): Promise<void> {
    return this.#wakeup.sleep(this.#target.context.parts.clock, delay);
  }
}
