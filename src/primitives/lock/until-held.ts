import { AsyncResource } from 'node:async_hooks';
import { isAborted, unlessAborted } from '../../util/abort.ts';
import { pause, type Clock } from '../../util/clock.ts';
import { atMostOf, hintOfSeconds, limitOf } from '../../util/duration.ts';
import { invalid, isError, LeaseholdError } from '../../util/errors.ts';
import type { Observer } from '../../util/events.ts';
import type { Parts } from '../../util/parts.ts';
import { soon } from '../../util/soon.ts';
import type { Works } from '../../util/works.ts';
import { formatMetadata } from '../../protocol/metadata.ts';
import type { Status, StatusOptions } from '../../protocol/status.ts';
import type { WaitKind } from '../../protocol/waits.ts';
import { HoldAll, type HeldAll } from './held-all.ts';
import { Hold, heldAtMost, type Held } from './held.ts';
import { inside } from './run-inside.ts';
import type { AcquireOptions } from './lock.ts';

/** A caller that gives up waits at most this long for the API server to confirm that its entry is gone. */
const LEAVE_MS = 250;

/** The async context of a call, until that has what it waits for: a hold may last for years. */
class CallContext {
  // `AsyncLocalStorage.snapshot` does the same for 50 times the cost.
  #resource: AsyncResource | undefined = new AsyncResource('leasehold');

  run<T>(task: () => T): T {
    return this.#resource ? this.#resource.runInAsyncScope(task) : task();
  }

  forget(): void {
    this.#resource = undefined;
  }
}

/** A caller of this process that wants a lock. */
export interface Caller {
  /** Its metadata, in the form in which the record has it; see `formats/metadata`. */
  readonly data: string | undefined;
  /** How many permits of a semaphore it wants. */
  readonly weight?: number | undefined;
  readonly since: number;
  readonly context: CallContext;
  /** In its async context, so that a span of its wait belongs to its trace. */
  readonly observe: Observer;
}

/** The code that runs now, as a caller. */
export function callerHere(
  { clock, observe }: Parts,
  data: string | undefined,
  weight?: number,
): Caller {
  const context = new CallContext();
  const since = clock.now();
  return { data, weight, since, context, observe: (event) => context.run(() => observe(event)) };
}

/** Gives up a wait. If the process leaves the queue for that, the promise resolves when it has. */
export type Leave = () => Promise<unknown> | undefined;

/** Whether a wait ends when it is found in a deadlock; see `docs/deadlocks.md`. */
export type DetectDeadlock =
  | boolean
  | {
      /** Holds that are kept until the wait ends, besides those of the `run` calls around it. */
      readonly holding: readonly (Held | HeldAll)[];
    };

/** What a caller holds while it waits, and whether it will keep that until the wait ends. */
export interface KeptHolds {
  readonly kind: WaitKind;
  readonly holds: readonly Hold[];
}

/** Where a lock comes from: a Lease, or a lock server. */
export interface LockBackend {
  readonly parts: Parts;
  readonly works: Works;
  /** Found or made when the lock is used. */
  granter(): Granter;
  requestRelease(reason: string | undefined): Promise<number>;
  status(options: StatusOptions): Promise<Status>;
}

/** Grants one lock to the callers of this process. */
export interface Granter {
  /** Who grants it, for messages. */
  readonly grantedBy: string;
  /** Waits for the lock; the caller may stop waiting by the returned function. */
  wait(caller: Caller, resolve: (held: Held) => void, reject: (error: unknown) => void): Leave;
  /** One try without waiting for other processes. */
  tryAcquire(caller: Caller, signal: AbortSignal | undefined): Promise<Held | undefined>;
  /** What has kept it from being granted since then. */
  troubleSince(moment: number): LeaseholdError | undefined;
  /** Who holds it, for messages; undefined if this process does not know. */
  heldBy(): string | undefined;
  /** Looks for deadlocks of a caller that keeps other holds. `refuse` is never called before this returns. */
  watchDeadlocks?(
    kept: readonly KeptHolds[],
    refuse: (error: LeaseholdError) => void,
  ): { stop(): void };
}

/** How a caller wants to hold, and for how long it waits: options of `acquire` and `tryAcquire`. */
type WaitOptions = Omit<AcquireOptions, 'reentrant'>;

interface Wanted {
  /** For people: which lock. */
  readonly what: string;
  /** How many permits of a semaphore. */
  readonly weight?: number;
  /** Finds the hold of a `run` call around this one, which the caller shares. */
  readonly outer?: () => Held | undefined;
  /** Holds that the same call has acquired, and gives back if it fails. */
  readonly acquired?: readonly Held[];
}

/**
 * Waits until the caller holds the lock, or gives up. The promise rejects only when the process has left the queue: the
 * program may end after the error, and a lock that is granted to it then would be taken for a ttl.
 *
 * @throws LeaseholdError at once, if the options are wrong or the call would wait for itself
 */
export function untilHeld(
  backend: LockBackend,
  options: WaitOptions,
  wanted: Wanted,
): Promise<Held> {
  const { timeout, signal, detectDeadlock } = options;
  const { what, acquired } = wanted;
  const limit = limitOf(timeout);
  const { caller, atMost, outer } = begin(backend, options, wanted);
  if (outer) return Promise.resolve(outer);
  const granted = new Promise<Held>((resolve, reject) => {
    if (signal?.aborted) throw aborted(what, signal);
    const kept = keptHolds(detectDeadlock, acquired);
    const granter = backend.granter();
    const { clock } = backend.parts;
    if (detectDeadlock && !granter.watchDeadlocks) {
      throw invalid(
        `${granter.grantedBy} finds no deadlocks: leave out detectDeadlock, and give a timeout`,
      );
    }
    let cancelTimer = (): void => undefined;
    let leave: Leave = () => undefined;
    let watch: { stop(): void } | undefined;
    let isSettled = false;
    const settle = (): void => {
      isSettled = true;
      cancelTimer();
      watch?.stop();
      signal?.removeEventListener('abort', onAbort);
    };
    const refuse = (error: LeaseholdError): void => {
      settle();
      const leaving = leave();
      if (leaving) void untilGivenBack(clock, leaving).then(() => reject(error));
      else reject(error);
    };
    const onAbort = (): void => refuse(aborted(what, signal));
    const onTimeout = (): void => {
      const cause = granter.troubleSince(caller.since);
      const why =
        cause?.message ??
        granter.heldBy() ??
        `somebody else holds it, or died and keeps it for the ttl, or ${granter.grantedBy} cannot be reached`;
      const message = `${what} was not granted within ${String(limit)} ms: ${why}${hintOfSeconds(timeout)}`;
      refuse(new LeaseholdError('TIMEOUT', message, cause && { cause }));
    };
    signal?.addEventListener('abort', onAbort, { once: true });
    if (limit !== undefined) cancelTimer = clock.schedule(limit, onTimeout);
    if (kept.length > 0) watch = granter.watchDeadlocks?.(kept, refuse);
    // The last step, as a closed client rejects at once.
    leave = granter.wait(
      caller,
      (hold) => {
        // A listener of the event `acquired` may have aborted the wait.
        if (isSettled) {
          soon(() => void hold.release());
          return;
        }
        settle();
        resolve(hold);
      },
      (error: unknown) => {
        settle();
        reject(isError(error) ? error : new Error(String(error)));
      },
    );
  });
  return atMost === undefined ? granted : granted.then((held) => heldAtMost(held, atMost));
}

/** Tries once, until the caller gives up. If it is granted the lock after that, the lock is released. */
export async function heldNow(
  backend: LockBackend,
  options: WaitOptions,
  wanted: Wanted,
): Promise<Held | undefined> {
  const { signal } = options;
  const { caller, atMost, outer } = begin(backend, options, wanted);
  if (outer) return outer;
  if (signal?.aborted) throw aborted(wanted.what, signal);
  const trying = backend.granter().tryAcquire(caller, signal);
  const held = await unlessAborted(trying, signal);
  if (held || !isAborted(signal)) return heldAtMost(held, atMost);
  trying.then(
    (late) => late?.release(),
    () => undefined,
  );
  throw aborted(wanted.what, signal);
}

/** The call that runs now. Its hold is `outer` if that is defined. */
function begin({ parts }: LockBackend, options: WaitOptions, { weight, outer }: Wanted) {
  const atMost = atMostOf(options.atMost);
  const data = formatMetadata(options.metadata);
  return { atMost, outer: outer?.(), caller: callerHere(parts, data, weight) };
}

/** Waits for `giving`, but not longer than a caller that has given up should wait. */
export async function untilGivenBack(clock: Clock, giving: Promise<unknown>): Promise<void> {
  const over = new AbortController();
  void giving.finally(() => over.abort());
  await pause(clock, LEAVE_MS, over.signal);
}

function aborted(what: string, signal: AbortSignal | undefined): LeaseholdError {
  const cause: unknown = signal?.reason;
  return new LeaseholdError('ABORTED', `the wait for ${what} was aborted`, { cause });
}

function keptHolds(
  detectDeadlock: DetectDeadlock = false,
  acquired: readonly Held[] = [],
): readonly KeptHolds[] {
  const outer = inside.getStore();
  if (!outer && !detectDeadlock && acquired.length === 0) return [];
  const around = [...(outer?.values() ?? [])];
  const named = typeof detectDeadlock === 'object' ? detectDeadlock.holding : [];
  const all: readonly KeptHolds[] = detectDeadlock
    ? [{ kind: 'yields', holds: holdsOf([...around, ...named, ...acquired]) }]
    : [
        { kind: 'inside', holds: holdsOf(around) },
        { kind: 'awaited', holds: holdsOf(acquired) },
      ];
  return all.filter(({ holds }) => holds.length > 0);
}

function holdsOf(held: readonly (Held | HeldAll)[]): readonly Hold[] {
  if (held.length === 0) return [];
  const each = held.flatMap((one): readonly unknown[] =>
    one instanceof HoldAll ? one.holds : [one],
  );
  const holds = [...new Set(each)].filter((one) => one instanceof Hold);
  // Code that a `run` call has started may go on after its end.
  return holds.filter(({ attempt }) => attempt !== undefined);
}
