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
  /** Whether an earlier write of this call may have been done without an answer. */
  readonly inDoubt: boolean;
  /** Whether the state comes from an answer to this call: to its last read or write. */
  readonly isFresh: boolean;
}

/** What to do about a Lease as it was last seen. */
export type Decision<T> =
  | { readonly result: T }
  /** Look again, at an answer of the API server. */
  | 'read'
  /** One compare-and-swap. `done` makes the result from its answer; without it, the Lease is looked at again. */
  | { readonly write: () => Promise<Outcome<unknown>>; readonly done?: (answer: unknown) => T };

/** How long to pause after a failure: milliseconds. `met` throws if it is of no use to go on. See {@link Trouble}. */
export type Pace = Pick<Trouble, 'met' | 'conflict' | 'over'>;

/** Where the latest known state comes from: a {@link LeaseView}, or reads alone. */
export type Sight = Pick<LeaseView, 'name' | 'state' | 'version' | 'changes' | 'read'>;

interface Endurance {
  readonly clock: Clock;
  /** For how many milliseconds it is tried. By default 30,000, or without end if there is a `signal`. */
  readonly patience?: number;
  /** Ends the present pause when it aborts. */
  readonly hurry?: AbortSignal | undefined;
}

interface Circumstances extends Endurance {
  readonly view: Sight;
  readonly pace: Pace;
}

/** What a change of a Lease works with that nobody watches. */
export interface Workshop extends Endurance {
  readonly api: LeaseApi;
  /** Decides when to retry, and reports failures as events. By default they are not reported. */
  readonly trouble?: Pace;
}

const PATIENCE_MS = 30_000;

/**
 * Changes one Lease by compare-and-swap. `decide` looks at the Lease as it was last seen, and names one write or ends the
 * call with a result. If a write is not known to be done, the Lease is looked at again. So no write is based on an older
 * state, and `decide` is the place for everything that must still be true:
 *
 *     change({ view, clock, pace }, (lease, { inDoubt }) => {
 *       // Deleted, or deleted and created again.
 *       if (lease?.metadata.uid !== shown.metadata.uid) return { result: 'gone' };
 *       // By somebody else, or by a write of this call whose answer was lost.
 *       if (isBlank(lease)) return { result: inDoubt ? 'done' : 'already' };
 *       if (clock.now() >= tooLate) return { result: 'given up' };
 *       return { write: () => api.replace(blanked(lease)), done: () => 'done' };
 *     });
 *
 * What happens after a write:
 *
 *     conflict, or the Lease is gone    look again at once; after more of them in a row, pause before
 *     no answer                         pause, read; `inDoubt` is true from then on
 *     refused for now                   pause, read
 *     refused for good                  throw the error of that refusal, unless `pace` allows to go on
 *
 * Waiters, candidates and jobs wait for a watch or a tick between their writes, so they have loops of their own.
 *
 * To stop it from outside, pass a `signal`: nothing is sent once it has aborted, but what was sent may still take effect.
 *
 * @returns undefined if `signal` aborted before there was a result
 * @throws LeaseholdError of a refusal; `API_UNREACHABLE` if it stays unknown whether the write was done; `API_ERROR` if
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
  /** Whether the state that is known is older than the last write. */
  let isOld = false;
  const rest = async (failure: Failure, delay: number): Promise<void> => {
    if (clock.now() + delay >= until) throw givenUp(failure, view.name, look.inDoubt);
    if (delay > 0) await pause(clock, delay, signal ?? how.hurry);
  };
  while (!signal?.aborted) {
    const state = isOld ? undefined : view.state();
    const deciding = state ? decide(state.lease, look) : 'read';
    // Nothing may happen between a decision and its write, such as the end of a call whose operation is part of it.
    const decision = deciding instanceof Promise ? await deciding : deciding;
    if (decision === 'read') {
      const read = await view.read({ signal });
      if (isAborted(signal)) return undefined;
      const isRead = read.kind === 'done' || isMissing(read);
      if (!isRead) await rest(read, pace.met(read, 'read'));
      // If there is none, the watch may have told of an older one meanwhile.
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
    // If a Lease is missing and cannot be created, its namespace is missing.
    const hasChanged = isConflict(written) || (isMissing(written) && state?.lease !== undefined);
    const inDoubt = look.inDoubt || (written.kind === 'unknown' && written.sent);
    look = { inDoubt, isFresh: false };
    await rest(written, hasChanged ? pace.conflict() : pace.met(written, 'write'));
    // Usually the watch has told of the change already.
    isOld = !hasChanged || view.version <= version;
  }
  return undefined;
}

interface Known {
  readonly lease: Lease | undefined;
}

/**
 * Does a {@link change} of a Lease that nobody watches. If the guard refuses a write until the Lease of somebody else has
 * expired, this throws and does not wait for that.
 *
 * @param known - the Lease is read first if undefined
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
      `the write of Lease ${name} was sent and never answered: whether it was done is unknown, so look before you try again`,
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
