/** What happened to the workers of a recorded run. */
export interface Run {
  /** The names of the workers, in the order in which they requested the lock. */
  readonly workers: readonly string[];
  /** Sorted by time. */
  readonly events: readonly RunEvent[];
  readonly milliseconds: number;
}

export interface RunEvent {
  /** Milliseconds since the start. */
  readonly at: number;
  readonly worker: string;
  /** `refused` means that the database rejected a write because of its fencing token. */
  readonly type: 'holds' | 'killed' | 'frozen' | 'woken' | 'refused';
}

/** An interval, in milliseconds since the start of the run. */
export interface Span {
  readonly from: number;
  readonly to: number;
}

/** The history of one worker. */
interface WorkerHistory {
  /**
   * The time at which the worker was killed, or exited after a rejected write. For all other workers, the end of the
   * run.
   */
  readonly end: number;
  readonly isKilled: boolean;
  /**
   * The intervals in which the worker held the lock. `turn` is the sequence number of the grant, starting at 1. The
   * picture shows `turn` instead of the long fencing token.
   */
  readonly holds: readonly (Span & { readonly turn: number })[];
  readonly freezes: readonly Span[];
  readonly refusals: readonly number[];
}

export function historyOf({ events, milliseconds }: Run, worker: string): WorkerHistory {
  const own = events.filter((event) => event.worker === worker);
  const last = own.find(({ type }) => type === 'killed' || type === 'refused');
  const end = last?.at ?? milliseconds;
  const turns = events.filter(({ type }) => type === 'holds');
  return {
    end,
    isKilled: last?.type === 'killed',
    holds: turns.flatMap((event, index) => {
      if (event.worker !== worker) return [];
      // A frozen holder keeps the lock until another worker gets it.
      const to = Math.min(turns[index + 1]?.at ?? end, end);
      return [{ from: event.at, to, turn: index + 1 }];
    }),
    freezes: own
      .filter(({ type }) => type === 'frozen')
      .map(({ at }) => {
        const woken = own.find((event) => event.type === 'woken' && event.at > at);
        return { from: at, to: woken?.at ?? end };
      }),
    refusals: own.filter(({ type }) => type === 'refused').map(({ at }) => at),
  };
}

interface Caption {
  /** Milliseconds since the start of the run. */
  readonly from: number;
  readonly text: string;
}

/** The captions say "at once" for a failover that takes at most this long. */
const IMMEDIATE_MS = 100;

/** Describes the run in short captions. Each caption is shown until the next caption starts. */
export function captionsOf({ workers, events }: Run): Caption[] {
  const captions: Caption[] = [];
  for (const [index, event] of events.entries()) {
    const text = captionOf(event, events.slice(index + 1), captions.length === 0 ? workers : []);
    if (text !== undefined) captions.push({ from: event.at, text });
  }
  return captions;
}

/**
 * Returns the caption for an event, or undefined if it has none.
 *
 * @param all - the names of all workers for the first caption, and empty for later captions
 */
function captionOf(
  event: RunEvent,
  later: readonly RunEvent[],
  all: readonly string[],
): string | undefined {
  const { type, worker, at } = event;
  const next = later.find((one) => one.type === 'holds');
  switch (type) {
    case 'holds': {
      const waiters = all.filter((one) => one !== worker);
      if (waiters.length === 0) return undefined;
      return `Worker ${worker} has the lock. ${waiters.join(' and ')} wait.`;
    }
    case 'killed': {
      if (!next) return `${worker} is killed.`;
      const ms = next.at - at;
      const when = ms <= IMMEDIATE_MS ? 'at once' : `${(ms / 1_000).toFixed(1)} s later`;
      return `${worker} is killed. ${next.worker} has the lock ${when}.`;
    }
    case 'frozen':
      return `${worker} freezes.${next ? ` ${next.worker} gets the lock after the TTL.` : ''}`;
    case 'woken':
      return undefined;
    case 'refused':
      return `${worker} wakes up. The database refuses its old token.`;
  }
}
