import { seeded } from '../../../../harness/util/random.ts';
import { Leasehold } from '../../../../src/client/leasehold.ts';
import type { OnceOptions } from '../../../../src/primitives/schedule/options.ts';
import { ApiHandler } from '../../../../src/testing/api-server/handler.ts';
import { VirtualHost } from '../../../../src/testing/virtual/host.ts';
import { firstAbort } from '../../../../src/util/abort.ts';
import { pause } from '../../../../src/util/clock.ts';
import { isLeaseholdError, type LeaseholdError } from '../../../../src/util/errors.ts';
import type { LeaseholdEvent } from '../../../../src/util/events.ts';
import type { Grant } from '../../sim/invariants/claims.ts';
import { CONTAINER, Kubelet } from '../../sim/life/kubelet.ts';
import { Operators } from '../../sim/life/operators.ts';
import { ClusterRequests } from '../../sim/world/cluster-requests.ts';
import { Dice } from '../../sim/world/dice.ts';
import type { VirtualProcess } from '../../sim/world/process.ts';
import { World } from '../../sim/world/world.ts';

/** How long one piece of work takes, and how long a program pauses between two calls. */
export const STEP_MS = 1_000;
/** How long a short-lived process waits. That is less than any TTL of the table. */
const SHORT_WAIT_MS = 10_000;
const KUBELET_DELAY_MS = 500;

/** The settings that all replicas of a program share. Durations are in milliseconds. */
export interface Settings {
  readonly ttl: number;
  readonly lockDelay?: number;
  readonly permits?: number;
  readonly count?: number;
  readonly parties?: number;
  readonly priority?: number;
  readonly job?: Partial<OnceOptions>;
}

export type Program = (pod: Pod) => Promise<unknown>;

/** A simulated cluster with Pods and kubelets. Its programs use only the public API. */
export class Cluster extends World {
  readonly pods: Pod[] = [];
  readonly dice = new Dice(1);
  /** The number of permits that a resize has put in force. */
  limit: number | undefined;
  readonly #handler = new ApiHandler({
    clock: new VirtualHost(this.time),
    random: seeded(1),
    tokenKey: 'simulated',
  });
  readonly #kubelet = new Kubelet(this, this.#handler);
  readonly #seen = new Set<string>();

  startOperator(): void {
    new Operators(this, this.dice, this.#handler).start().host.skew = 0;
  }

  async pod(role: string, settings: Settings): Promise<Pod> {
    const name = `${role}-${String(this.processes.length)}`;
    const process = this.process(name, {
      connect: (host) => new ClusterRequests(this, host, name, this.#handler),
    });
    const object = await this.#kubelet.pod(name, 0);
    const run = await this.#kubelet.began(object, undefined);
    const reportExit = () => void this.#kubelet.ended(object, run, KUBELET_DELAY_MS);
    const pod = new Pod(this, settings, { role, process, uid: object.uid, reportExit });
    this.pods.push(pod);
    return pod;
  }

  /** Fails the test if the same thing happens twice. */
  atMostOnce(what: string): void {
    if (this.#seen.has(what)) this.fail(`${what} occurred twice`);
    this.#seen.add(what);
  }
}

interface Container {
  readonly role: string;
  readonly process: VirtualProcess;
  readonly uid: string;
  readonly reportExit: () => void;
}

/** A Pod with one process, and a log of what its program has achieved. */
export class Pod {
  readonly cluster: Cluster;
  readonly settings: Settings;
  readonly role: string;
  readonly client: Leasehold;
  readonly events: LeaseholdEvent[] = [];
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

  constructor(cluster: Cluster, settings: Settings, container: Container) {
    const { role, process, uid } = container;
    const { name, requests, host: clock } = process;
    this.cluster = cluster;
    this.settings = settings;
    this.role = role;
    this.#container = container;
    const owner = { apiVersion: 'v1', kind: 'Pod', name, uid };
    this.client = new Leasehold(
      requests,
      { clock, random: cluster.random, observe: (event) => void this.events.push(event) },
      {
        namespace: 'default',
        identity: { name, owner, container: CONTAINER },
        ttl: settings.ttl / 1_000,
        network: cluster.connections.of(process),
      },
      () => undefined,
    );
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
    if (this.role === 'holder') return firstAbort(signal, this.#finishing.signal);
    return this.sleep(signal);
  }

  sleep(signal?: AbortSignal): Promise<void> {
    return pause(this.client.clock, STEP_MS, signal);
  }

  /** Works under a grant. Fails the test if conflicting work overlaps it, or if its fencing token has not grown. */
  async workUnder(
    name: string,
    { fence, signal }: { readonly fence: bigint; readonly signal: AbortSignal },
    { work = () => this.work(signal), ...mode }: WorkOptions = {},
  ): Promise<void> {
    const { process } = this.#container;
    const isRelied = () => process.alive;
    const grant = { name, who: process.name, fence, isRelied, isStolen: false, ...mode };
    this.cluster.check(() => this.cluster.invariants.granted(grant));
    await work();
    this.cluster.invariants.ended(grant);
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
    const closed = this.client.closeBy('signal');
    this.#stopping.abort();
    await closed;
    this.kill();
  }

  /** Ends the process. The kubelet reports that. */
  kill(): void {
    this.#container.process.crash();
    this.#container.reportExit();
  }

  /** Cuts off the node. The process keeps running, and the kubelet reports nothing. */
  disconnect(): void {
    this.#container.process.host.cut = true;
  }
}

interface WorkOptions extends Pick<Grant, 'beside'> {
  readonly work?: () => Promise<void>;
}
