import { Logger, type OnApplicationShutdown } from '@nestjs/common';
import type { ModulesContainer } from '@nestjs/core';
import {
  isLeaseholdError,
  type Leadership,
  type Leasehold,
  type ScheduledRun,
} from '../../index.ts';
import { underHold } from './current-hold.ts';
import { Declarations, observeObjects, type JobMethod, type Needed } from './declarations.ts';

const RETRY_MS = 30_000;

/** The leadership of this process, and the calls that run under it. */
interface Term {
  readonly leadership: Leadership;
  readonly calls: Set<Promise<unknown>>;
}

/**
 * Runs the jobs and elections that an application's decorated methods declare, and closes the client.
 *
 * On shutdown, jobs and leaders stop first, while their dependencies are still available. In-flight requests keep their
 * locks and can acquire new ones. The client closes last.
 */
export class Background implements OnApplicationShutdown {
  readonly leasehold: Leasehold;
  readonly #modules: ModulesContainer;
  readonly #patience: number | undefined;
  readonly #logger = new Logger('Leasehold');
  readonly #stop = new AbortController();
  readonly #running = new Map<string, Promise<void>>();
  readonly #terms = new Map<string, Term>();

  /** @param stopTimeoutMs - how long the application waits for jobs and leaders on shutdown */
  constructor(leasehold: Leasehold, modules: ModulesContainer, patience: number | undefined) {
    this.leasehold = leasehold;
    this.#modules = modules;
    this.#patience = patience;
  }

  /** @throws LeaseholdError `INVALID_ARGUMENT` if a decorator has invalid options */
  start(): void {
    const declarations = new Declarations(this.#modules);
    this.#begin(declarations.all());
    // Nest has no hook for modules that are loaded lazily.
    observeObjects(this.#modules, (instance) => {
      try {
        this.#begin(declarations.ofNew(instance));
      } catch (error) {
        this.#logger.error(error);
      }
    });
  }

  /** Stops jobs and leaders. Work that ignores its signal keeps its lock, and closing the client later waits for it. */
  async stop(): Promise<void> {
    this.#stop.abort();
    const ended = new AbortController();
    void Promise.all(this.#running.values()).then(() => ended.abort());
    await aborted(ended.signal, this.#patience);
    if (this.#running.size === 0) return;
    const names = [...this.#running.keys()].join(', ');
    this.#logger.warn(
      `not stopped after ${String((this.#patience ?? 0) / 1_000)} s: ${names}. Shutdown continues, and other processes wait until this work has finished`,
    );
  }

  async onApplicationShutdown(): Promise<void> {
    await this.leasehold.close();
  }

  /** Runs `work` if this process is the leader. Leadership is not handed over until `work` has finished. */
  async whileLeading(
    election: string,
    work: (leadership: Leadership) => Promise<unknown>,
  ): Promise<void> {
    const term = this.#terms.get(election);
    if (!term?.leadership.valid || term.leadership.signal.aborted) return;
    const call = work(term.leadership);
    term.calls.add(call);
    try {
      await call;
    } finally {
      term.calls.delete(call);
    }
  }

  #begin(needed: readonly Needed[]): void {
    // Check all options before anything starts.
    const tasks = needed.map((one) => {
      if (one.kind === 'job') return this.#taskOf(one);
      this.leasehold.election(one.name, one.options);
      return this.#candidacy(one.name);
    });
    for (const [what, task] of tasks) this.#keep(what, task);
  }

  #taskOf({ name, options, instance, key }: JobMethod): [string, Task] {
    const job = this.leasehold.job(name, options);
    const work = async (run: ScheduledRun): Promise<unknown> => {
      try {
        const method = Reflect.get(instance, key) as (run: ScheduledRun) => unknown;
        return await underHold(run, () => method.call(instance, run));
      } catch (error) {
        // Logged here because the event for a failed run has no stack trace.
        this.#logger.error(error);
        throw error;
      }
    };
    return [`job ${name}`, (signal) => job.run(work, { signal })];
  }

  #candidacy(name: string): [string, Task] {
    const election = this.leasehold.election(name);
    const lead = async (leadership: Leadership): Promise<void> => {
      const term = { leadership, calls: new Set<Promise<unknown>>() };
      this.#terms.set(name, term);
      await aborted(leadership.signal);
      await Promise.allSettled(term.calls);
    };
    return [`election ${name}`, (signal) => election.run(lead, { signal })];
  }

  /** Runs the task, and restarts it if it fails, for example because a permission is missing. */
  #keep(what: string, task: Task): void {
    if (this.#running.has(what)) return;
    const { signal } = this.#stop;
    const life = async (): Promise<void> => {
      while (!signal.aborted) {
        try {
          await task(signal);
          return;
        } catch (error) {
          if (isLeaseholdError(error, 'CLOSED')) return;
          const seconds = String(RETRY_MS / 1_000);
          this.#logger.error(`${what} has stopped, and starts again in ${seconds} s`);
          this.#logger.error(error);
        }
        await aborted(signal, RETRY_MS);
      }
    };
    this.#running.set(
      what,
      life().finally(() => this.#running.delete(what)),
    );
  }
}

type Task = (signal: AbortSignal) => Promise<void>;

/** Resolves when the signal aborts, or after `timeoutMs`. */
async function aborted(signal: AbortSignal, most?: number): Promise<void> {
  const over: PromiseWithResolvers<void> = Promise.withResolvers();
  const end = (): void => over.resolve();
  const timer = most === undefined ? undefined : setTimeout(end, most);
  signal.addEventListener('abort', end, { once: true });
  if (signal.aborted) end();
  await over.promise;
  signal.removeEventListener('abort', end);
  clearTimeout(timer);
}
