import { firstAbort, isAborted, linked } from '../../util/abort.ts';
import { pause } from '../../util/clock.ts';
import { isLeaseholdError, textOf, type LeaseholdError } from '../../util/errors.ts';
import type { Parts } from '../../util/parts.ts';
import { Wakeup } from '../../util/wakeup.ts';
import { resultOf } from '../../util/work-result.ts';
import type { Turns } from '../../kube/transport/turns.ts';
import type { Held } from '../lock/held.ts';
import type { Lock } from '../lock/lock.ts';
import { leaseName } from '../../protocol/lease-name.ts';
import { QUEUE_PREFIX, recordIn } from '../../protocol/record.ts';
import type { LeaseApi } from '../../kube/lease/lease-api.ts';
import { LeaseView } from '../../kube/lease/lease-view.ts';

export interface OwnedShard {
  /** From 0 to `count` - 1. */
  readonly shard: number;
  /**
   * Aborts when the work has to stop. The reason is `LOST` if the shard was lost, and otherwise `ABORTED` or `CLOSED`.
   * To find out whether the shard is still owned, read `valid`.
   */
  readonly signal: AbortSignal;
  /** The fencing token. It grows with every new owner of the shard. */
  readonly fence: bigint;
  /** Whether this process still owns the shard, by its own clock. */
  readonly valid: boolean;
}

export type ShardWork = (owned: OwnedShard) => unknown;

export interface TendingContext {
  readonly name: string;
  readonly api: LeaseApi;
  readonly parts: Parts;
  /** Limits how fast shards start, to spread the load on the API server. */
  readonly starts: Turns;
  /** Limits how many locks are watched at a time, to see whether the next owner waits. */
  readonly handovers: Turns;
  readonly work: ShardWork;
  readonly lockOf: (shard: number) => Lock;
}

/** How long to watch each lock, so that a missing next owner does not delay the others. */
const LOOK_MS = 5_000;
/** With this interval a member starts a hundred shards a second. */
const APART_MS = 10;
/** The delay before work that failed runs again. It doubles each time. */
const FIRST_RETRY_MS = 1_000;
const MOST_RETRY_MS = 60_000;
/** Work that ran this long counts as successful: the next delay is short again. */
const STEADY_MS = 60_000;

/**
 * One shard that is this member's: waits for its lock, runs the work while it holds it, until the shard goes
 * elsewhere or is lost.
 *
 *     rest while others own it --> wait for the lock
 *     wait for the lock --granted--> work --end()--> release to whoever waits
 *          |                          |  ^
 *          |                     move()  keep()
 *          |                          v  |
 *          '--move(), end()--> over   wait until the next owner waits --> end
 */
export class Tending {
  readonly shard: number;
  holds = false;
  /** Resolves when the work has ended and the lock is released. */
  readonly over: Promise<void>;
  readonly #context: TendingContext;
  readonly #rest: AbortSignal;
  readonly #stop = new AbortController();
  #moving: AbortController | undefined;
  #retry = FIRST_RETRY_MS;

  /** @param rest - until this aborts, it takes the shard over from nobody */
  constructor(context: TendingContext, shard: number, rest: AbortSignal) {
    this.shard = shard;
    this.#context = context;
    this.#rest = rest;
    this.over = this.#tend();
  }

  /** The shard belongs to this member again. */
  keep(): void {
    this.#moving?.abort();
    this.#moving = undefined;
  }

  /**
   * The shard belongs to another member. The work continues until that member waits for it.
   *
   * @param isMember - if given, a wait for the lock goes on while its holder is no member. That one may be dead, and the
   * next owner would need another ttl to find out.
   */
  move(reason: LeaseholdError, isMember?: (session: string) => boolean): void {
    if (!this.holds && !isMember) {
      this.end(reason);
      return;
    }
    if (this.#moving || this.#stop.signal.aborted) return;
    const moving = new AbortController();
    this.#moving = moving;
    const { signal } = moving;
    const until =
      isMember && !this.holds
        ? untilNoStrangerHolds(this.#context, this.#lock.name, isMember, signal)
        : untilAwaited(this.#context, this.#lock.name, signal);
    void until.then(() => {
      if (!signal.aborted) this.end(reason);
    });
  }

  /** Asks the work to stop, or ends the wait for the lock. */
  end(reason: LeaseholdError): void {
    this.#stop.abort(reason);
  }

  get #lock(): Lock {
    return this.#context.lockOf(this.shard);
  }

  async #tend(): Promise<void> {
    const { signal } = this.#stop;
    const { starts, parts } = this.#context;
    if (await starts.take(Infinity, signal)) parts.clock.schedule(APART_MS, () => starts.end());
    await untilFree(this.#context, this.#lock.name, [signal, this.#rest]);
    while (!signal.aborted) {
      try {
        await this.#lock.run((held) => this.#own(held), { signal });
        break;
      } catch (error) {
        // The run starts the shard again if it still belongs to this member.
        if (isLeaseholdError(error, 'LOST') || isLeaseholdError(error, 'CLOSED')) break;
        if (isAborted(signal)) break;
        await this.#failed(error, signal);
      }
    }
    this.#moving?.abort();
  }

  /** Runs the work while the lock is held. Never rejects. */
  async #own(held: Held): Promise<void> {
    const { name, parts } = this.#context;
    const { shard } = this;
    const { signal, unlink } = linked([held.signal, this.#stop.signal]);
    this.holds = true;
    parts.observe({ type: 'shard-started', shards: name, shard, fence: held.fence });
    const owned = {
      shard,
      signal,
      fence: held.fence,
      get valid() {
        return held.valid;
      },
    };
    while (!signal.aborted) await this.#work(owned, signal);
    unlink();
    this.holds = false;
    const { reason } = signal as { reason: unknown };
    parts.observe({ type: 'shard-ended', shards: name, shard, reason: textOf(reason) });
  }

  async #work(owned: OwnedShard, signal: AbortSignal): Promise<void> {
    const { clock } = this.#context.parts;
    const startedAt = clock.now();
    try {
      await resultOf(() => this.#context.work(owned));
      // The work is done. Keep the lock, so that no other member starts it again.
      await firstAbort(signal);
    } catch (error) {
      // After it was asked to stop, an error is a normal way to end.
      if (signal.aborted) return;
      if (clock.now() - startedAt >= STEADY_MS) this.#retry = FIRST_RETRY_MS;
      await this.#failed(error, signal);
    }
  }

  async #failed(failure: unknown, signal: AbortSignal): Promise<void> {
    const { name, parts } = this.#context;
    const retryInMs = Math.round(this.#retry * (0.5 + parts.random()));
    this.#retry = Math.min(MOST_RETRY_MS, this.#retry * 2);
    const error = textOf(failure);
    parts.observe({ type: 'shard-failed', shards: name, shard: this.shard, error, retryInMs });
    await pause(parts.clock, retryInMs, signal);
  }
}

/** Resolves when nobody owns a shard, or when one of the signals aborts. */
async function untilFree(
  { api, parts }: TendingContext,
  lock: string,
  signals: readonly AbortSignal[],
): Promise<void> {
  if (signals.some(isAborted)) return;
  const view = new LeaseView(api, leaseName(lock).lease, parts);
  const free = new AbortController();
  view.subscribe(() => {
    const state = view.state();
    if (state && !state.lease) free.abort();
  });
  view.startWatch();
  await firstAbort(free.signal, ...signals);
  view.stopWatch();
}

/** Resolves when a shard is free or a member owns it, or when `signal` aborts. */
async function untilNoStrangerHolds(
  { api, parts }: TendingContext,
  lock: string,
  isMember: (session: string) => boolean,
  signal: AbortSignal,
): Promise<void> {
  const view = new LeaseView(api, leaseName(lock).lease, parts);
  const wakeup = new Wakeup();
  view.subscribe(wakeup.wake);
  signal.addEventListener('abort', wakeup.wake);
  view.startWatch();
  const mayBeStranger = (): boolean => {
    const state = view.state();
    const holders = recordIn(state?.lease)?.holders ?? [];
    return !state || holders.some(({ session }) => !isMember(session));
  };
  // The holder may become a member again, which does not change the lock.
  while (!signal.aborted && mayBeStranger()) await wakeup.sleep(parts.clock, LOOK_MS);
  view.stopWatch();
}

/**
 * Resolves when the next owner of a shard waits for its lock, so that a handover leaves no gap, or when `signal` aborts.
 */
async function untilAwaited(
  { api, parts, handovers }: TendingContext,
  lock: string,
  signal: AbortSignal,
): Promise<void> {
  let isAwaited = false;
  while (!isAwaited && !signal.aborted) {
    if (!(await handovers.take(LOOK_MS, signal))) continue;
    const view = new LeaseView(api, leaseName(lock).lease, parts);
    const over = new AbortController();
    const { signal: end, unlink } = linked([signal, over.signal]);
    view.subscribe(() => {
      if (view.mentions(`"${QUEUE_PREFIX}`)) over.abort();
    });
    view.startWatch();
    await pause(parts.clock, LOOK_MS, end);
    view.stopWatch();
    unlink();
    isAwaited = view.mentions(`"${QUEUE_PREFIX}`);
    handovers.end();
  }
}
