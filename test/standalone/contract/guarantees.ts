/** The guarantees of docs/locks.md, stated once. Each backend and entry point provides an {@link Environment} for them. */
import { expect, it } from 'vitest';

/** Faults after which the holder has lost its lock, although its process is alive. */
const LOSSES = [
  /** The process is paused until just after its hold has expired. */
  'a stall',
  /** The network is down until the work is aborted. */
  'a network outage',
  /** A network outage, and the process starts to shut down when the work is aborted. */
  'a network outage and a shutdown',
  /** The garbage collector deletes the sessions of the process. */
  'a forced Pod deletion',
] as const;

export type Fault = (typeof LOSSES)[number] | 'a shutdown' | 'a crash';

export interface ProgramOptions {
  /** Whether the test waits for the TTL of this program, which should then be short. */
  readonly expires?: boolean;
  /** Whether the work continues forever after its abort signal. Otherwise it needs most of the margin to stop. */
  readonly ignoresAbort?: boolean;
}

/** A process that waits for the lock, and then works until it is finished or aborted. */
export interface Program {
  /** Resolves when the work starts. `overlaps` says whether other work was still running. */
  readonly started: Promise<{ readonly fence: bigint | undefined; readonly overlaps: boolean }>;
  /** Resolves with what the entry point reports when the work has ended. */
  readonly outcome: Promise<'done' | 'lost' | 'failed'>;
  finish(): void;
  inject(fault: Fault): Promise<void>;
}

/** One lock, and the programs that compete for it. */
export interface Environment {
  /** Resolves when the program holds the lock or is in its queue. */
  start(options?: ProgramOptions): Promise<Program>;
  /** Lets time pass until the promise settles. */
  until<T>(promise: Promise<T>): Promise<T>;
}

/** A token is undefined before the first holder, and where the entry point has none. */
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

  /** Injects the fault into a holder, and expects that the waiter takes over without an overlap. */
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
    'lets the work stop before the next holder starts, and reports the loss, after %s',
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
    'does not wait forever for work that ignores its abort signal after %s',
    async (fault) => {
      await takeOver(fault, { expires: true, ignoresAbort: true });
    },
  );
}
