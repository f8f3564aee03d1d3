/**
 * Tests for the guarantees in docs/guides/locks.md. The tests run once for each combination of a backend and a locking API.
 * Each combination provides an {@link Environment}.
 */
import { expect, it } from 'vitest';

/** Faults that make the holder lose its lock while its process stays alive. */
const LOSSES = [
  /** The holder's process is paused until just after its lock has expired. */
  'a stall',
  /** The network is down until the work is aborted. */
  'a network outage',
  /** The network is down until the work is aborted. At that moment the process also starts to shut down. */
  'a network outage and a shutdown',
  /** The garbage collector deletes the sessions of the process. */
  'a forced Pod deletion',
] as const;

export type Fault = (typeof LOSSES)[number] | 'a shutdown' | 'a crash';

export interface ProgramOptions {
  /** Whether the test waits for this program's session to expire. If so, the environment should give it a short TTL. */
  readonly expires?: boolean;
  /**
   * Whether the work ignores its abort signal and continues forever. By default, aborted work stops shortly before
   * another process may take the lock.
   */
  readonly ignoresAbort?: boolean;
}

/**
 * A test process that waits for the lock and then works. The work ends when the test calls `finish()` or when the work
 * is aborted.
 */
export interface Program {
  /**
   * Resolves when the program starts to work under the lock. `overlaps` is true if another program was still working.
   */
  readonly started: Promise<{ readonly fence: bigint | undefined; readonly overlaps: boolean }>;
  /** Resolves when the work has ended, with the result that the locking API reports to its caller. */
  readonly outcome: Promise<'done' | 'lost' | 'failed'>;
  finish(): void;
  inject(fault: Fault): Promise<void>;
}

/** One lock, and the programs that compete for it. */
export interface Environment {
  /** Starts a program. Resolves when the program holds the lock or is in the lock's queue. */
  start(options?: ProgramOptions): Promise<Program>;
  /** Lets time pass until the promise settles. */
  until<T>(promise: Promise<T>): Promise<T>;
}

/**
 * Expects `later` to be greater than `earlier`. Skips the check if `earlier` is undefined, which means that there was
 * no earlier holder or that the API has no fencing tokens.
 */
function expectGrowth(earlier: bigint | undefined, later: bigint | undefined): void {
  if (earlier !== undefined) expect(later).toBeGreaterThan(earlier);
}

export function testGuarantees(create: () => Promise<Environment>): void {
  it('grants the lock to one program at a time, in order of arrival, with growing fencing tokens', async () => {
    const environment = await create();
    const programs = [];
    for (let count = 0; count < 3; count += 1) programs.push(await environment.start());
    let lastFence: bigint | undefined;
    for (const program of programs) {
      const { fence, overlaps } = await environment.until(program.started);
      expect(overlaps).toBe(false);
      expectGrowth(lastFence, fence);
      lastFence = fence;
      program.finish();
      expect(await environment.until(program.outcome)).toBe('done');
    }
  });

  /**
   * Injects the fault into a holder. Expects that the waiter gets the lock, and that the two programs never work at the
   * same time.
   */
  async function takeOver(fault: Fault, options: ProgramOptions) {
    const environment = await create();
    const holder = await environment.start(options);
    const first = await environment.until(holder.started);
    const waiter = await environment.start();
    await holder.inject(fault);
    const next = await environment.until(waiter.started);
    expectGrowth(first.fence, next.fence);
    return { overlaps: next.overlaps, outcome: () => environment.until(holder.outcome) };
  }

  it.each(LOSSES)(
    'after %s, the holder reports the lost lock, and its work stops before the next holder starts',
    async (fault) => {
      const { overlaps, outcome } = await takeOver(fault, { expires: true });
      expect(overlaps).toBe(false);
      expect(await outcome()).toBe('lost');
    },
  );

  it('keeps the lock during a shutdown until the work has stopped', async () => {
    expect((await takeOver('a shutdown', {})).overlaps).toBe(false);
  });

  it('grants the lock of a crashed process to the next waiter', async () => {
    expect((await takeOver('a crash', { expires: true })).overlaps).toBe(false);
  });

  it.each(['a network outage', 'a forced Pod deletion'] as const)(
    'after %s, the next waiter gets the lock even if the previous holder ignores its abort signal',
    async (fault) => {
      await takeOver(fault, { expires: true, ignoresAbort: true });
    },
  );
}
