import { isAborted } from '../../util/abort.ts';
import { pause, type Clock } from '../../util/clock.ts';
import { LeaseholdError } from '../../util/errors.ts';
import { isConflict, isMissing, type Failure, type Outcome } from '../outcome.ts';
import { guardSaysHeld } from '../principal.ts';
import { errorOf } from '../status-error.ts';
import type { Lease } from '../../protocol/lease.ts';
import type { LeaseApi } from './lease-api.ts';
import type { LeaseView } from './lease-view.ts';
import { Trouble } from './trouble.ts';

interface Look {
  /** Whether an earlier write of this call has an unknown outcome, and so may have been applied. */
  readonly inDoubt: boolean;
  /** Whether the state comes from the response to this call's last read or write, as opposed to a cache or watch. */
  readonly isFresh: boolean;
}

/** The next step for a Lease, given its last known state. */
export type Decision<T> =
  | { readonly result: T }
  /** Read the Lease from the API server, and decide again. */
  | 'read'
  /**
   * Send one conditional write. `done` builds the result from the response; without `done`, `decide` is called again.
   */
  | { readonly write: () => Promise<Outcome<unknown>>; readonly done?: (answer: unknown) => T };

/**
 * Computes the delay after a failure, in milliseconds. `onFailure` throws if the error is permanent. See
 * {@link RetryPolicy}.
 */
export type Pace = Pick<Trouble, 'met' | 'conflict' | 'over'>;

/** The source of the latest known state: a {@link LeaseView}, or plain reads. */
export type Sight = Pick<LeaseView, 'name' | 'state' | 'version' | 'changes' | 'read'>;

interface Endurance {
  readonly clock: Clock;
  /** How long to keep retrying, in milliseconds. The default is 30,000, or unlimited if there is a `signal`. */
  readonly patience?: number;
  /** Cuts backoff delays short once it is aborted. */
  readonly hurry?: AbortSignal | undefined;
}

interface Circumstances extends Endurance {
  readonly view: Sight;
  readonly pace: Pace;
}

/** Dependencies of a compare-and-swap on a Lease that has no watch. */
export interface Workshop extends Endurance {
  readonly api: LeaseApi;
  /** Decides when to retry, and reports failures as events. By default they are not reported. */
  readonly trouble?: Pace;
}

const PATIENCE_MS = 30_000;

/**
 * Changes one Lease by compare-and-swap. `decide` receives the last known state, and returns either one write or the
 * result of the call. Unless a write is known to have succeeded, `decide` runs again on a newer state. So no write is based
 * on a stale state, and all preconditions belong in `decide`:
 *
 *     change({ view, clock, backoff }, (lease, { inDoubt }) => {
 *       // Deleted, or deleted and created again.
 *       if (lease?.metadata.uid !== shown.metadata.uid) return { result: 'gone' };
 *       // Revoked by another process, or by a write of this call whose response was lost.
 *       if (isBlank(lease)) return { result: inDoubt ? 'done' : 'already' };
 *       if (clock.now() >= tooLate) return { result: 'given up' };
 *       return { write: () => api.replace(blanked(lease)), done: () => 'done' };
 *     });
 *
 * What happens after a write:
 *
 *     conflict, or the Lease is gone    decide again immediately; back off first after repeated conflicts
 *     no response                       back off, read; `inDoubt` is true from then on
 *     transient rejection               back off, read
 *     permanent rejection               throw, unless the backoff policy allows a retry
 *
 * Waiters, candidates and jobs wait for a watch or a tick between their writes, so they have loops of their own.
 *
 * To cancel the call, pass a `signal`: nothing is sent once it has aborted, but what was sent may still take effect.
 *
 * @returns undefined if `signal` aborted before there was a result
 * @throws LeaseholdError for a rejection; `API_UNREACHABLE` if the outcome of the write stays unknown; `API_ERROR` if
 * others change the Lease faster than it can be written
 */
export function change<T>(
  how: Circumstances & { readonly signal: AbortSignal },
  decide: (lease: Lease | undefined, look: Look) => Decision<T> | Promise<Decision<T>>,
): Promise<T | undefined>;
export function change<T>(
  how: Circumstances,
  decide: (lease: Lease | undefined, look: Look) => Decision<T> | Promise<Decision<T>>,
): Promise<T>;
export async function change<T>(
  how: Circumstances & { readonly signal?: AbortSignal },
  decide: (lease: Lease | undefined, look: Look) => Decision<T> | Promise<Decision<T>>,
): Promise<T | undefined> {
  const { view, clock, pace, signal } = how;
  const until = clock.now() + (how.patience ?? (signal ? Infinity : PATIENCE_MS));
  let look: Look = { inDoubt: false, isFresh: false };
  /** Whether the known state predates the last write, so that the Lease must be read again. */
  let isOld = false;
  const rest = async (failure: Failure, delay: number): Promise<void> => {
    if (clock.now() + delay >= until) throw givenUp(failure, view.name, look.inDoubt);
    if (delay > 0) await pause(clock, delay, signal ?? how.hurry);
  };
  while (!signal?.aborted) {
    const state = isOld ? undefined : view.state();
    const deciding = state ? decide(state.lease, look) : 'read';
    // Do not await a synchronous decision. Nothing may run between a decision and its write: for example, a call whose
    // operation is included in the write could be cancelled.
    const decision = deciding instanceof Promise ? await deciding : deciding;
    if (decision === 'read') {
      const read = await view.read({ signal });
      if (isAborted(signal)) return undefined;
      const isRead = read.kind === 'done' || isMissing(read);
      if (!isRead) await rest(read, pace.met(read, 'read'));
      // If the read returned 404, the watch may have delivered an older Lease in the meantime; that state is not fresh.
      const isKnown = read.kind === 'done' || view.state()?.lease === undefined;
      look = { ...look, isFresh: isRead && isKnown };
      isOld &&= !isRead;
      continue;
    }
    if ('result' in decision) return decision.result;
    const { version, changes } = view;
    const written = await decision.write();
    if (written.kind === 'done') {
      pace.over();
      if (decision.done) return decision.done(written.body);
      isOld = view.changes === changes;
      look = { ...look, isFresh: !isOld };
      continue;
    }
    // A 404 for a create is not a conflict: it means that the namespace is missing.
    const hasChanged = isConflict(written) || (isMissing(written) && state?.lease !== undefined);
    const inDoubt = look.inDoubt || (written.kind === 'unknown' && written.sent);
    look = { inDoubt, isFresh: false };
    await rest(written, hasChanged ? pace.conflict() : pace.met(written, 'write'));
    // After a conflict, the watch has usually delivered the newer state already, so no read is needed.
    isOld = !hasChanged || view.version <= version;
  }
  return undefined;
}

interface Known {
  readonly lease: Lease | undefined;
}

/**
 * Runs {@link change} on a Lease that has no watch. If the guard rejects a write until the Lease of another process has
 * expired, this function throws instead of waiting.
 *
 * @param known - the last known state; if undefined, the Lease is read first
 */
export function compareAndSwap<T>(
  workshop: Workshop & { readonly signal: AbortSignal },
  name: string,
  known: Known | undefined,
  decide: (lease: Lease | undefined, inDoubt: boolean) => Decision<T>,
): Promise<T | undefined>;
export function compareAndSwap<T>(
  workshop: Workshop,
  name: string,
  known: Known | undefined,
  decide: (lease: Lease | undefined, inDoubt: boolean) => Decision<T>,
): Promise<T>;
export function compareAndSwap<T>(
  workshop: Workshop & { readonly signal?: AbortSignal },
  name: string,
  known: Known | undefined,
  decide: (lease: Lease | undefined, inDoubt: boolean) => Decision<T>,
): Promise<T | undefined> {
  const { api, trouble = Trouble.silent(workshop, name) } = workshop;
  let state = known;
  const view: Sight = {
    name,
    version: 0n,
    changes: 0,
    state: () => state,
    read: async () => {
      const read = await api.get(name);
      if (read.kind === 'done') state = { lease: read.body };
      else if (isMissing(read)) state = { lease: undefined };
      return read;
    },
  };
  const pace = {
    met: (failure: Failure, action: string): number => {
      if (failure.kind === 'refused' && guardSaysHeld(failure.message)) {
        throw errorOf(failure, `${action} Lease ${name}`);
      }
      return trouble.met(failure, action);
    },
    conflict: () => trouble.conflict(),
    over: () => trouble.over(),
  };
  return change({ ...workshop, view, pace }, (lease, { inDoubt }) => decide(lease, inDoubt));
}

function givenUp(failure: Failure, name: string, inDoubt: boolean): LeaseholdError {
  if (inDoubt) {
    const cause = failure.kind === 'unknown' ? failure.error : undefined;
    return new LeaseholdError(
      'API_UNREACHABLE',
      `the write of Lease ${name} was sent but got no response: it may have been applied, so check before you try again`,
      { cause },
    );
  }
  if (isConflict(failure)) {
    return new LeaseholdError(
      'API_ERROR',
      `Lease ${name} is changed by others faster than it can be written; nothing was changed by this command, so try again`,
    );
  }
  return errorOf(failure, `write Lease ${name}`);
}
