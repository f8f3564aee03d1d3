import { workerOf, type Sharing, type Entry, type Line, type WorkerProcess } from './history.ts';

/** A hold: the time interval in which a process believed that it held a lock. */
export interface Claim {
  readonly process: string;
  readonly call: number;
  readonly lock: string;
  /** How the hold is shared with others. Undefined for an exclusive hold. */
  readonly beside: Sharing | undefined;
  readonly fence: bigint;
  /**
   * When the process first saw that it held the lock. If the hold results from a downgrade, this is the time of the
   * `downgrade()` call.
   */
  readonly from: number;
  /**
   * When the hold ended. This is the earliest of three times: the `release()` call, the loss of the lock, and the
   * expiry time that the process last recorded.
   */
  readonly until: number;
  readonly end: 'open' | 'released' | 'lost' | 'unfinished';
}

type MutableClaim = { -readonly [Key in keyof Claim]: Claim[Key] };

type Held = Extract<Line, { type: 'held' }>;

/** The holds that begin or end with one history entry. */
export interface ClaimChange {
  readonly began?: Claim;
  /**
   * The read lock that a pending `downgrade()` call will return. If the downgrade succeeds, the read lock counts as
   * held since the call began. If the downgrade fails, the read lock counts as never held.
   */
  readonly pending?: Claim;
  readonly ended: readonly Claim[];
}

/**
 * Reconstructs from the workers' history entries when each process held each lock. The entries must arrive in time
 * order. Only locks that are still held are kept in memory.
 */
export class Claims {
  readonly #processes = new Map<string, { from: WorkerProcess; open: Map<number, MutableClaim> }>();

  see({ from, line }: Entry): ClaimChange {
    const worker = workerOf(from.process);
    const before = this.#processes.get(worker);
    const isNew = before?.from.process !== from.process;
    const ended = isNew && before ? finishAll(before.from, before.open) : [];
    const open = isNew ? new Map<number, MutableClaim>() : before.open;
    if (isNew) this.#processes.set(worker, { from, open });
    if (!('call' in line)) return { ended };
    if (line.type === 'wait' && line.how === 'downgrade') {
      const { call, lock, beside, at } = line;
      const pending: MutableClaim = {
        process: from.process,
        call,
        lock,
        beside,
        fence: 0n,
        from: at,
        until: at,
        end: 'open',
      };
      open.set(call, pending);
      return { pending, ended };
    }
    if (line.type === 'held') {
      const began = begin(from.process, line, open.get(line.call));
      open.set(line.call, began);
      return { began, ended };
    }
    const claim = open.get(line.call);
    if (claim && line.type === 'still') claim.until = Math.max(claim.until, line.until);
    if (claim && (line.type === 'release' || line.type === 'lost' || line.type === 'unheld')) {
      open.delete(line.call);
      claim.until = Math.min(claim.until, line.at);
      claim.end = line.type === 'release' ? 'released' : 'lost';
      return { ended: [claim] };
    }
    return { ended };
  }

  /** Ends and returns the holds that are still open after the last history entry. */
  finish(): Claim[] {
    return [...this.#processes.values()].flatMap(({ from, open }) => finishAll(from, open));
  }
}

/**
 * Creates a `Claim`, the interval in which a lock is held, from a `held` line of the history.
 *
 * @param pending - only after a downgrade: the `Claim` that was created when `downgrade()` was called
 */
function begin(process: string, line: Held, pending: MutableClaim | undefined): MutableClaim {
  const { call, lock, beside, at, until } = line;
  const fence = BigInt(line.fence);
  if (pending) return Object.assign(pending, { fence, until });
  return { process, call, lock, beside, fence, from: at, until, end: 'open' };
}

/**
 * Ends the holds of a process that has exited. A lock normally counts as held until it expires, because other processes
 * cannot detect the holder's death earlier. The exception is a process whose supervisor survived. The supervisor sees
 * the exit immediately, so those holds end at the time of the kill.
 */
function finishAll({ killed }: WorkerProcess, open: Map<number, MutableClaim>): Claim[] {
  const claims = [...open.values()];
  for (const claim of claims) {
    claim.end = 'unfinished';
    if (killed?.how === 'supervised') claim.until = Math.min(claim.until, killed.at);
  }
  return claims;
}

/** Whether the hold was valid for any length of time. */
export function wasValid({ from, until }: Claim): boolean {
  return until > from;
}

/** Describes a hold for violation messages. */
export function nameOf({ process, call, beside, fence, from, until, end }: Claim): string {
  const as = !beside ? '' : beside.mode === 'shared' ? 'read, ' : `${beside.weight} of it, `;
  return `${process} call ${call} (${as}fence ${fence}, ${from.toFixed(3)} to ${until.toFixed(3)}, ${end})`;
}
