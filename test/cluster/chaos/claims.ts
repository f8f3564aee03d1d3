import { workerOf, type Company, type Entry, type Line, type WorkerProcess } from './history.ts';

/** From when until when one hold claimed the lock for itself, by its own clock. */
export interface Claim {
  readonly process: string;
  readonly call: number;
  readonly lock: string;
  /** Beside whom; undefined when alone. */
  readonly beside: Company | undefined;
  readonly fence: bigint;
  /** When it had been found valid for the first time; of what was downgraded, when that was called. */
  readonly from: number;
  /** The call of release, the loss, or the last known end of validity, whichever was first. */
  readonly until: number;
  readonly end: 'open' | 'released' | 'lost' | 'unfinished';
}

type Growing = { -readonly [Key in keyof Claim]: Claim[Key] };

type Held = Extract<Line, { type: 'held' }>;

/** What an entry has told of claims. */
export interface ClaimChange {
  readonly began?: Claim;
  /**
   * A downgrade was called: nobody writes from then on, if that turns out well. Then it begins, and else it
   * ends without having been valid.
   */
  readonly pending?: Claim;
  readonly ended: readonly Claim[];
}

/** Finds the claims in histories that are read in the order of time; keeps those that are open. */
export class Claims {
  readonly #processes = new Map<string, { from: WorkerProcess; open: Map<number, Growing> }>();

  see({ from, line }: Entry): ClaimChange {
    const worker = workerOf(from.process);
    const before = this.#processes.get(worker);
    const isNew = before?.from.process !== from.process;
    const ended = isNew && before ? finishAll(before.from, before.open) : [];
    const open = isNew ? new Map<number, Growing>() : before.open;
    if (isNew) this.#processes.set(worker, { from, open });
    if (!('call' in line)) return { ended };
    if (line.type === 'wait' && line.how === 'downgrade') {
      const { call, lock, beside, at } = line;
      const pending: Growing = {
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

  /** The claims that are open when all has been read. */
  finish(): Claim[] {
    return [...this.#processes.values()].flatMap(({ from, open }) => finishAll(from, open));
  }
}

/** @param pending - the downgrade that it comes of */
function begin(process: string, line: Held, pending: Growing | undefined): Growing {
  const { call, lock, beside, at, until } = line;
  const fence = BigInt(line.fence);
  if (pending) return Object.assign(pending, { fence, until });
  return { process, call, lock, beside, fence, from: at, until, end: 'open' };
}

/**
 * The process is gone. Its claims reach to the end of their validity, as nobody can know that it is
 * dead until then; but for its supervisor, who knows at once.
 */
function finishAll({ killed }: WorkerProcess, open: Map<number, Growing>): Claim[] {
  const claims = [...open.values()];
  for (const claim of claims) {
    claim.end = 'unfinished';
    if (killed?.how === 'supervised') claim.until = Math.min(claim.until, killed.at);
  }
  return claims;
}

/** Whether it was ever valid. */
export function isGood({ from, until }: Claim): boolean {
  return until > from;
}

/** For people. */
export function nameOf({ process, call, beside, fence, from, until, end }: Claim): string {
  const as = !beside
    ? ''
    : beside.mode === 'shared'
      ? 'read, '
      : `${String(beside.weight)} of it, `;
  return `${process} call ${String(call)} (${as}fence ${String(fence)}, ${from.toFixed(3)} to ${until.toFixed(3)}, ${end})`;
}
