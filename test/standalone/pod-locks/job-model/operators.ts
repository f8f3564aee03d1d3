import type { WatchStream } from '../../../../src/kube/informer/watch-stream.ts';
import type { Outcome } from '../../../../src/kube/outcome.ts';
import type { KubeRequest } from '../../../../src/kube/transport/requests.ts';
import type { Report } from '../../../../src/operator/events/report.ts';
import { DirectClient } from '../../../../src/testing/virtual/direct-requests.ts';
import { intercept, type TestOperator } from '../../operator/operator-world.ts';
import { refused } from '../job-lock-world.ts';
import type { ModelCluster } from './cluster.ts';
import type { Fault } from './history.ts';

/** The longest time between the sending of a request and its effect. */
const MAX_DELAY_MS = 8_000;
const NO_RESPONSE = {
  kind: 'unknown',
  sent: true,
  error: new Error('the connection was reset'),
  retryAfter: undefined,
} as const;

/** A write of an operator that the API server has accepted. */
export interface Write {
  readonly request: KubeRequest;
  readonly sentAt: number;
}

/** Runs the real operator, and injects faults between it and the API server. */
export class Operators {
  readonly #cluster: ModelCluster;
  readonly #onWrite: (write: Write) => void;
  readonly #client: DirectClient;
  readonly #replicas: TestOperator[] = [];
  readonly #watches = new Set<WatchStream>();
  readonly #faultEnds = new Map<Fault['kind'], number>();
  #crash: { writesLeft: number; readonly downMs: number } | undefined;

  constructor(cluster: ModelCluster, onWrite: (write: Write) => void) {
    const { handler } = cluster;
    this.#cluster = cluster;
    this.#onWrite = onWrite;
    this.#client = new DirectClient(handler, handler.tokens.ofUser('operator', ['system:masters']));
    this.#start();
  }

  /** When the last fault has ended, or will end. */
  get healthySince(): number {
    return Math.max(0, ...this.#faultEnds.values());
  }

  takeReports(): Report[] {
    return this.#replicas.flatMap(({ reports }) => reports.splice(0));
  }

  inject({ kind, ms }: Fault): void {
    const { random, time } = this.#cluster;
    if (kind === 'crash') {
      this.#crash = { writesLeft: Math.floor(random.between(1, 8)), downMs: ms };
      return;
    }
    this.#begin(kind, ms);
    if (kind === 'second-leader') {
      const second = this.#start();
      time.schedule(ms, () => this.#cluster.crash(second));
    }
    if (kind === 'stale') {
      for (const watch of [...this.#watches].filter(() => random.chance(0.5))) {
        watch.pause();
        time.schedule(ms, () => watch.resume());
      }
    }
  }

  #begin(kind: Fault['kind'], ms: number): void {
    this.#cluster.log(`fault: ${kind} for ${ms} ms`);
    this.#faultEnds.set(kind, Math.max(this.#faultEnds.get(kind) ?? 0, this.#cluster.now + ms));
  }

  #strikes(kind: Fault['kind']): boolean {
    return this.#cluster.now < (this.#faultEnds.get(kind) ?? 0) && this.#cluster.random.chance(0.5);
  }

  #start(): TestOperator {
    const replica = this.#cluster.operator({ podLocks: true, jobLocks: true });
    const { requests, host } = replica;
    intercept(
      requests,
      (request) =>
        new Promise((resolve) => {
          host.run(() => this.#exchange(request, (outcome) => host.run(() => resolve(outcome))));
        }),
    );
    const openWatch = requests.openWatch.bind(requests);
    requests.openWatch = async (...parameters) => {
      const opened = await openWatch(...parameters);
      if (opened.kind === 'done') this.#watches.add(opened.body);
      return opened;
    };
    this.#replicas.push(replica);
    replica.lead();
    return replica;
  }

  /** A request that was sent takes effect even if its sender has crashed, or has seen an error. */
  #exchange(request: KubeRequest, respond: (outcome: Outcome<never>) => void): void {
    const { time, random, history, now: sentAt } = this.#cluster;
    const isWrite = request.method !== 'GET';
    if (this.#strikes('rejected')) {
      time.schedule(5, () => respond(refused(429, 'TooManyRequests')));
      return;
    }
    const isLost = this.#strikes('lost');
    const usualMs = isWrite ? history.writeMs : 2;
    const ms = isLost || this.#strikes('slow') ? random.between(0, MAX_DELAY_MS) : usualMs;
    if (isLost) time.schedule(random.between(0, MAX_DELAY_MS), () => respond(NO_RESPONSE));
    if (isLost && random.chance(0.3)) return;
    const arrivalMs = random.between(0, ms);
    time.schedule(arrivalMs, () => {
      const outcome = this.#serve(request);
      if (!isLost) time.schedule(ms - arrivalMs, () => respond(outcome));
      if (!isWrite || outcome.kind !== 'done') return;
      this.#onWrite({ request, sentAt });
      this.#crashIfDue();
    });
  }

  #serve(request: KubeRequest): Outcome<never> {
    const { jobs, pods, now } = this.#cluster;
    const { resource, name } = targetOf(request);
    if (resource === 'jobs') return jobs.get(name)?.serve(request, now) ?? refused(404, 'NotFound');
    const { rejectedAt, exemptedAt } = pods.get(name) ?? {};
    if (request.method === 'PATCH' && rejectedAt !== undefined && exemptedAt === undefined)
      return refused(400, 'admission webhook denied the request');
    return this.#client.request(request);
  }

  #crashIfDue(): void {
    if (!this.#crash) return;
    this.#crash.writesLeft -= 1;
    if (this.#crash.writesLeft > 0) return;
    for (const replica of this.#replicas) this.#cluster.crash(replica);
    this.#watches.clear();
    this.#begin('crash', this.#crash.downMs);
    this.#cluster.time.schedule(this.#crash.downMs, () => this.#start());
    this.#crash = undefined;
  }
}

export function targetOf({ path }: KubeRequest): { resource: string; name: string } {
  const [, resource = '', name = ''] = /namespaces\/default\/(\w+)\/([^/]+)/.exec(path) ?? [];
  return { resource, name };
}
