import type { Leasehold } from '../../../../src/client/leasehold.ts';
import type { JobOptions } from '../../../../src/primitives/schedule/options.ts';
import type { VirtualTime } from '../../../../src/testing/virtual/time.ts';
import { pause } from '../../../../src/util/clock.ts';
import { isLeaseholdError, type LeaseholdError } from '../../../../src/util/errors.ts';
import type { LeaseholdEvent } from '../../../../src/util/events.ts';
import type { Grant } from '../../sim/invariants/claims.ts';

/** How long one piece of work takes, and how long a program pauses between two calls. */
export const STEP_MS = 1_000;
/** How long a short-lived process waits. That is less than any TTL of the table. */
const SHORT_WAIT_MS = 10_000;

/** The settings that all replicas of a program share. Durations are in milliseconds. */
export interface Settings {
  readonly ttl: number;
  readonly lockDelay?: number;
  readonly permits?: number;
  readonly count?: number;
  readonly parties?: number;
  readonly priority?: number;
  readonly job?: Partial<JobOptions>;
}

export type Program = (pod: Pod) => Promise<unknown>;

/** Runs Pods in virtual time, and checks the safety of their work. */
export interface PodCluster {
  readonly time: Pick<VirtualTime, 'now' | 'advance' | 'settled' | 'schedule'>;
  /** The number of permits that a resize has put in force. */
  limit: number | undefined;
  /** Comes from the version that the Pods run, because another version does not see the wait. */
  readonly untilAborted: (signal: AbortSignal) => Promise<void>;
  pod(role: string, settings: Settings): Promise<Pod>;
  /** Fails if conflicting work overlaps this work, or if the fencing token has not grown. */
  during(grant: Grant, work: () => Promise<void>): Promise<void>;
  /** Fails if the same thing happens twice. */
  atMostOnce(what: string): void;
  fail(error: unknown): void;
}

interface Container {
  readonly role: string;
  readonly client: Leasehold;
  readonly events: readonly LeaseholdEvent[];
  readonly isAlive: () => boolean;
  serve(name: string, signal: AbortSignal): Promise<void>;
  closeOnSignal(): Promise<void>;
  kill(): void;
  disconnect(): void;
}

/** A Pod with one process, and a log of what its program has achieved. */
export class Pod {
  readonly cluster: PodCluster;
  readonly settings: Settings;
  readonly role: string;
  readonly client: Leasehold;
  readonly events: readonly LeaseholdEvent[];
  readonly errors: LeaseholdError[] = [];
  /** The times at which the program got past its wait. */
  readonly progress: number[] = [];
  /** Limits a call that takes a `timeout`. Empty in a long-lived process. */
  timeout: { timeout?: number } = {};
  /** Limits a call that only takes a `signal`. Empty in a long-lived process. */
  deadline: { signal?: AbortSignal } = {};
  readonly #container: Container;
  readonly #finishing = new AbortController();
  readonly #stopping = new AbortController();

  constructor(cluster: PodCluster, settings: Settings, container: Container) {
    this.cluster = cluster;
    this.settings = settings;
    this.role = container.role;
    this.client = container.client;
    this.events = container.events;
    this.#container = container;
  }

  get isShortLived(): boolean {
    return this.deadline.signal !== undefined;
  }

  /** Calls the program once. Logs the errors of leasehold, and fails the test on any other. */
  async call(program: Program): Promise<void> {
    try {
      await program(this);
    } catch (error) {
      if (!isLeaseholdError(error)) this.cluster.fail(error);
      else if (!this.#stopping.signal.aborted) this.errors.push(error);
    }
  }

  /** Calls the program again and again, as a service does. */
  async runLongLived(program: Program): Promise<void> {
    while (!this.#stopping.signal.aborted) {
      await this.call(program);
      await this.sleep();
    }
  }

  /** Calls the program once with a time limit and exits, as the Pod of a CronJob does. */
  async runShortLived(program: Program): Promise<void> {
    const deadline = new AbortController();
    this.client.clock.schedule(SHORT_WAIT_MS, () =>
      deadline.abort(new DOMException('', 'TimeoutError')),
    );
    this.timeout = { timeout: SHORT_WAIT_MS };
    this.deadline = { signal: deadline.signal };
    await this.call(program);
    await this.client.close();
    this.kill();
  }

  continued(): void {
    this.progress.push(this.cluster.time.now);
  }

  /** Does one piece of work. That of a holder lasts until {@link finish}. */
  work(signal = this.#stopping.signal): Promise<void> {
    this.continued();
    const { untilAborted } = this.cluster;
    const done = this.role === 'holder' ? untilAborted(this.#finishing.signal) : this.sleep(signal);
    return Promise.race([done, untilAborted(signal)]);
  }

  sleep(signal?: AbortSignal): Promise<void> {
    return pause(this.client.clock, STEP_MS, signal);
  }

  /** Works under a grant. */
  async workUnder(
    name: string,
    { fence, signal }: { readonly fence: bigint; readonly signal: AbortSignal },
    { work = () => this.work(signal), ...mode }: WorkOptions = {},
  ): Promise<void> {
    const [who, isRelied] = [this.client.identity, this.#container.isAlive];
    await this.cluster.during({ name, who, fence, isRelied, isStolen: false, ...mode }, work);
  }

  /** Runs a lock server until {@link finish}. */
  serve(name: string): Promise<void> {
    return this.#container.serve(name, this.finishing);
  }

  /** Aborts when a holder shall end its work. */
  get finishing(): AbortSignal {
    return this.#finishing.signal;
  }

  finish(): void {
    this.#finishing.abort();
  }

  /** Sends SIGTERM to a process with `releaseOnSignals`. */
  async terminate(): Promise<void> {
    const closed = this.#container.closeOnSignal();
    this.#stopping.abort();
    await closed;
    this.kill();
  }

  /** Ends the process. The kubelet reports that. */
  kill(): void {
    this.#container.kill();
  }

  /** Cuts off the node. The process keeps running, and the kubelet reports nothing. */
  disconnect(): void {
    this.#container.disconnect();
  }
}

interface WorkOptions extends Pick<Grant, 'beside'> {
  readonly work?: () => Promise<void>;
}
