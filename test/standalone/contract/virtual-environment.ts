import { onTestFinished } from 'vitest';
import { untilAborted } from '../../../src/util/abort.ts';
import { pause } from '../../../src/util/clock.ts';
import { isLeaseholdError } from '../../../src/util/errors.ts';
import type { Leasehold } from '../../../src/index.ts';
import { TestCluster, type TestProcess } from '../../../src/testing/index.ts';
import type { Environment, Fault, Program, ProgramOptions } from './guarantees.ts';
import { deleteSessions, SERVICE, type Protection, type Work } from './protected-work.ts';

/** How long aborted work takes to stop. With the default TTL, another process may take the lock 3 s after the abort. */
const STOP_MS = 2_800;
/** How long the holder stays paused after its lock has expired. */
const OVERSHOOT_MS = 50;

/** One API through which a program can run work under the lock. */
export type EntryPoint = (
  leasehold: Leasehold,
  /**
   * A clock that keeps running while the client's process is paused. Use it for code that would run in a separate
   * process in production.
   */
  outside: Leasehold['clock'],
) => Promise<{
  /**
   * Runs the work under the lock. If the lock is lost, rejects with a `LOST` error, or with an error whose `cause` is a
   * `LOST` error.
   */
  readonly run: (work: Work) => Promise<unknown>;
  /** The SIGTERM handler. By default it calls `close()` on the client. */
  readonly shutDown?: () => Promise<void>;
}>;

/** Runs the guarantee tests for one locking API on a {@link TestCluster}, in virtual time. */
export class VirtualEnvironment implements Environment {
  readonly #cluster = new TestCluster();
  readonly #clock = this.#cluster.process('clock').leasehold.clock;
  readonly #entryPoint: EntryPoint;
  readonly #working = new Set<TestProcess>();
  #count = 0;

  private constructor(entryPoint: EntryPoint) {
    this.#entryPoint = entryPoint;
  }

  static async create(entryPoint: EntryPoint, { hasServer = false } = {}): Promise<Environment> {
    const environment = new VirtualEnvironment(entryPoint);
    const cluster = environment.#cluster;
    onTestFinished(() => cluster[Symbol.asyncDispose]());
    if (hasServer) cluster.server(SERVICE);
    await cluster.advance('3s');
    return environment;
  }

  async start({ ignoresAbort = false }: ProgramOptions = {}): Promise<Program> {
    this.#count += 1;
    const process = this.#cluster.process(`program${this.#count}`);
    const { leasehold } = process;
    const { run, shutDown = () => leasehold.close() } = await this.#entryPoint(
      leasehold,
      this.#clock,
    );
    const started = Promise.withResolvers<Awaited<Program['started']>>();
    const protection = Promise.withResolvers<Protection>();
    const finished = new AbortController();
    const running = run(async (held) => {
      started.resolve({ fence: held.fence, overlaps: this.#working.size > 0 });
      protection.resolve(held);
      this.#working.add(process);
      await Promise.race([untilAborted(held.signal), untilAborted(finished.signal)]);
      if (!finished.signal.aborted) await pause(this.#clock, ignoresAbort ? Infinity : STOP_MS);
      this.#working.delete(process);
    });
    await this.#cluster.advance('3s');
    return {
      started: started.promise,
      outcome: running.then(
        () => 'done',
        (error: unknown) => (isLoss(error) ? 'lost' : 'failed'),
      ),
      finish: () => finished.abort(),
      inject: async (fault) => this.#inject(fault, process, await protection.promise, shutDown),
    };
  }

  until<T>(promise: Promise<T>): Promise<T> {
    return this.#cluster.settled(promise);
  }

  async #inject(
    fault: Fault,
    process: TestProcess,
    held: Protection,
    shutDown: () => Promise<void>,
  ): Promise<void> {
    switch (fault) {
      case 'a stall':
        process.pause();
        while (held.validFor > OVERSHOOT_MS) await this.#cluster.advance(OVERSHOOT_MS);
        await this.#cluster.advance(2 * OVERSHOOT_MS);
        process.resume();
        break;
      case 'a network outage':
      case 'a network outage and a shutdown':
        process.disconnect();
        await this.until(untilAborted(held.signal));
        process.reconnect();
        if (fault !== 'a network outage') void shutDown();
        break;
      case 'a forced Pod deletion':
        deleteSessions(this.#cluster, process);
        break;
      case 'a shutdown':
        void shutDown();
        break;
      case 'a crash':
        process.crash();
        this.#working.delete(process);
    }
  }
}

function isLoss(error: unknown): boolean {
  return isLeaseholdError(error, 'LOST') || (error instanceof Error && isLoss(error.cause));
}
