import { workerOf, type Sharing, type Entry, type Line, type WorkerProcess } from './history.ts';

/** A hold as the checker sees it: the interval in which a process believed that it held a lock. */
export interface Claim {
  readonly process: string;
  readonly call: number;
  readonly lock: string;
  /** How the hold is shared with others. Undefined for an exclusive hold. */
  readonly beside: Sharing | undefined;
  readonly fence: bigint;
  /**
   * When the process first saw that the hold was valid. For a read hold that results from a downgrade, when
   * `downgrade()` was called.
   */
  readonly from: number;
  /**
   * When the hold ended: at the `release()` call, at the loss of the lock, or when its last recorded validity expired,
   * whichever came first.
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
   * The read hold that a downgrade in progress will produce. If the downgrade succeeds, this hold excludes writers from
   * the time of the `downgrade()` call. If it fails, the hold ends without ever having been valid.
   */
  readonly pending?: Claim;
  readonly ended: readonly Claim[];
}

/**
 * Reconstructs the interval of each hold from history entries, which must arrive in time order. Stores only the holds
 * that have not ended.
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
 * Creates the record of a hold from its `held` history line.
 *
 * @param pending - the record that was created when `downgrade()` was called, if the hold results from a downgrade
 */
function begin(process: string, line: Held, pending: MutableClaim | undefined): MutableClaim {
  const { call, lock, beside, at, until } = line;
  const fence = BigInt(line.fence);
  if (pending) return Object.assign(pending, { fence, until });
  return { process, call, lock, beside, fence, from: at, until, end: 'open' };
}

/**
 * Ends the holds of a process that has exited. A hold normally lasts until its validity expires, because other
 * processes cannot know earlier that the holder is dead. If a supervisor survived the process, the hold ends at the
 * kill, because the supervisor sees the exit immediately.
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
  const as = !beside
    ? ''
    : beside.mode === 'shared'
      ? 'read, '
      : `${String(beside.weight)} of it, `;
  return `${process} call ${String(call)} (${as}fence ${String(fence)}, ${from.toFixed(3)} to ${until.toFixed(3)}, ${end})`;
}
