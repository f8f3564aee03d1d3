import { pause } from '../util/clock.ts';
import { milliseconds, ttlSeconds, type Duration } from '../util/duration.ts';
import { textOf } from '../util/errors.ts';
import type { LeaseholdEvent, Observer } from '../util/events.ts';
import { parseCrashDelay } from '../protocol/crash-delay.ts';
import { exitPolicyOf } from '../client/exit-policy.ts';
import { Leasehold } from '../client/leasehold.ts';
import { fanOut } from '../client/observers.ts';
import type { ApiHandler } from './api-server/handler.ts';
import type { DirectNetwork } from './virtual/direct-network.ts';
import { DirectRequests } from './virtual/direct-requests.ts';
import { VirtualHost } from './virtual/host.ts';
import type { VirtualTime } from './virtual/time.ts';
import { checkMethods } from '../util/arguments.ts';
import { PROCESS_METHODS } from './signatures.ts';

export interface TestProcessOptions {
  /** The TTL of the process's session, as in `connect`. The default is 15 s. */
  readonly ttl?: Duration | undefined;
  /** As in `connect`. After {@link TestProcess.crash}, the locks of the process wait for its TTL in any case. */
  readonly crashDelay?: Duration | undefined;
  /** The namespace of the process. If omitted, the namespace `default` is used. */
  readonly namespace?: string | undefined;
  /** Called with every event, see `connect`. */
  readonly onEvent?: Observer | undefined;
  /** As in `connect`, also by default, but the exit is simulated by {@link TestProcess.crash}. */
  readonly exitOnStuckWork?: boolean | Duration | undefined;
}

export interface SleepOptions {
  /** Ends the sleep early. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * A simulated process in a {@link TestCluster}. Pass the process's client to the code under test. A simulated crash
 * affects only the client and {@link TestProcess.sleep}: your other code keeps running.
 */
export class TestProcess {
  static {
    checkMethods(this.prototype, 'a TestProcess', PROCESS_METHODS);
  }

  /** The identity of the process in Leases. */
  readonly name: string;
  /**
   * The client of the process, as returned by `connect`. Its `close()` waits for a dead holder or a crash delay only
   * while the test advances time.
   */
  readonly leasehold: Leasehold;
  /** All events that the process's client has emitted so far. */
  readonly events: readonly LeaseholdEvent[];
  readonly #host: VirtualHost;
  readonly #requests: DirectRequests;
  readonly #network: DirectNetwork;

  /** @internal */
  constructor(
    name: string,
    deps: { handler: ApiHandler; time: VirtualTime; network: DirectNetwork },
    options: TestProcessOptions,
  ) {
    const { handler, time, network } = deps;
    const { namespace = 'default', ttl = '15s', onEvent } = options;
    const events: LeaseholdEvent[] = [];
    const note: Observer = (event) => void events.push(event);
    const observe = fanOut(onEvent ? [note, onEvent] : [note], (error, { type }) => {
      process.emitWarning(`onEvent failed on event ${type}`, { detail: textOf(error) });
    });
    this.name = name;
    this.events = events;
    this.#host = Object.assign(new VirtualHost(time), { untilStopped: () => time.untilStopped() });
    this.#network = network;
    this.#requests = new DirectRequests(handler, this.#host, handler.tokens.ofUser(name));
    const exitPolicy = exitPolicyOf(options.exitOnStuckWork, () => this.crash());
    this.leasehold = new Leasehold(
      this.#requests,
      { clock: this.#host, random: Math.random, observe, exitPolicy },
      {
        namespace,
        identity: { name, owner: undefined },
        ttl: ttlSeconds(ttl, 'ttl'),
        crashDelayMs: parseCrashDelay(options.crashDelay),
        network: network.of(this.#host),
      },
      () => undefined,
    );
  }

  /**
   * Lets work take virtual time. The sleep belongs to this process: a pause delays its end, and after a crash it never
   * ends.
   *
   * @throws the reason of `signal`, as soon as it aborts
   */
  async sleep(duration: Duration, { signal }: SleepOptions = {}): Promise<void> {
    await pause(this.#host, milliseconds(duration, 'duration'), signal);
    signal?.throwIfAborted();
  }

  /** Simulates SIGKILL: the process releases nothing, and its promises never settle. */
  crash(): void {
    this.#requests.close();
    this.#host.crash();
    this.#network.breakAll(this.#host);
  }

  /**
   * Simulates SIGSTOP: no timer fires and no response arrives until {@link TestProcess.resume}, but the clock keeps
   * running.
   */
  pause(): void {
    this.#host.pause();
  }

  /** Resumes the process after {@link TestProcess.pause}. */
  resume(): void {
    this.#host.resume();
  }

  /** Disconnects the process from the API server and from all other processes. */
  disconnect(): void {
    this.#host.cut = true;
  }

  /** Restores the network after {@link TestProcess.disconnect}. */
  reconnect(): void {
    this.#host.cut = false;
    this.#host.run(() => this.leasehold.breaker.reset());
    this.#requests.breakWatches();
    this.#network.breakAll(this.#host);
  }
}
