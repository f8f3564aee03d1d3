import { setTimeout as sleep } from 'node:timers/promises';
import { isLeaseholdError, type Leasehold } from '../../../src/index.ts';
import { connectToServer, type ApiServer } from '../../../src/testing/index.ts';
import { BLOCKED, BLOCKED_ROW, ELECTION, ELECTION_TIMES, SHARED } from './protocol.ts';

/**
 * A second client that competes with the client under test. The second client also holds some locks permanently, so
 * that the client under test has to wait for those locks.
 */
export class Rival {
  readonly #leasehold: Leasehold;
  readonly #stop = new AbortController();
  #running: Promise<unknown> = Promise.resolve();

  private constructor(leasehold: Leasehold) {
    this.#leasehold = leasehold;
  }

  /** Starts the competing client. Resolves once it has acquired all the locks that it holds permanently. */
  static async start(server: ApiServer): Promise<Rival> {
    const rival = new Rival(await connectToServer(server, { identity: 'rival' }));
    const names = Array.from({ length: BLOCKED_ROW }, (_, index) => `${BLOCKED}-${index}`);
    const holding = [BLOCKED, ...names].map((name) => rival.#keep(name));
    rival.#running = Promise.all([
      ...holding.map(({ over }) => over),
      rival.#contend(),
      rival.#campaign(),
    ]);
    // Rethrow as an uncaught exception, so that an error in the competing client fails the soak test.
    rival.#running.catch((error: unknown) => {
      queueMicrotask(() => {
        throw error;
      });
    });
    await Promise.all(holding.map(({ held }) => held));
    return rival;
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await this.#running;
    await this.#leasehold.close();
  }

  #keep(name: string): { held: Promise<undefined>; over: Promise<void> } {
    const held = Promise.withResolvers<undefined>();
    const over = this.#until(async () => {
      await this.#leasehold.lock(name).run(async ({ signal }) => {
        held.resolve(undefined);
        await aborted(AbortSignal.any([signal, this.#stop.signal]));
      });
    });
    return { held: held.promise, over };
  }

  #contend(): Promise<void> {
    const { signal } = this.#stop;
    return this.#until(async () => {
      await this.#leasehold.lock(SHARED).run(() => sleep(Math.random() * 5), { signal });
      await sleep(Math.random() * 200);
    });
  }

  #campaign(): Promise<void> {
    const election = this.#leasehold.election(ELECTION, ELECTION_TIMES);
    return this.#until(async () => {
      const timeout = AbortSignal.timeout(5_000);
      const term = await election.acquire({
        signal: AbortSignal.any([timeout, this.#stop.signal]),
      });
      await sleep(Math.random() * 300);
      await term.resign();
    });
  }

  async #until(work: () => Promise<void>): Promise<void> {
    while (!this.#stop.signal.aborted) {
      try {
        await work();
      } catch (error) {
        // `LOST` is tolerated, because this client may lose a lock if the machine stalls for long enough.
        if (!isLeaseholdError(error, 'ABORTED') && !isLeaseholdError(error, 'LOST')) throw error;
      }
    }
  }
}

async function aborted(signal: AbortSignal): Promise<void> {
  if (signal.aborted) return;
  await new Promise((resolve) => signal.addEventListener('abort', resolve, { once: true }));
}
