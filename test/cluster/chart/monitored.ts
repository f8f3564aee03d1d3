import type { Outcome } from '../../../src/kube/outcome.ts';
import { codeOf, reasonOf, verbOf } from '../../../src/operator/metrics/counting-transport.ts';
import { ELECTION, ELECTION_TIMES } from '../../../src/operator/own-election.ts';
import { Metrics } from '../../../src/operator/metrics/metrics.ts';
import { Manager } from '../../../src/operator/manager.ts';
import type { DirectRequests } from '../../../src/testing/virtual/direct-requests.ts';
import { wallTimeOf, type VirtualHost } from '../../../src/testing/virtual/host.ts';
import {
  OperatorWorld,
  intercept as interceptRequests,
} from '../../standalone/operator/operator-world.ts';
import { TestJobs } from './pod-locks/virtual-jobs.ts';
import type { Scrape } from './prometheus.ts';
import { pause } from '../../../src/util/clock.ts';

/** The chart's default scrape interval. */
const SCRAPE_INTERVAL_MS = 30_000;

/** A replica of the operator, reduced to the parts of `src/operator/run-operator.ts` that affect metrics. */
export interface Replica {
  readonly pod: string;
  readonly host: VirtualHost;
  readonly requests: DirectRequests;
  readonly metrics: Metrics;
  /** Makes the replica give up its leadership and exit. */
  readonly stop: () => void;
  /** Returns the HTTP status with which to reject a request, or undefined to let it through. */
  refuse?: (verb: string) => number | undefined;
  /** The message of those rejections. */
  refusal?: string;
  updateDelayMs?: number;
}

/** A simulated cluster that runs operator replicas in virtual time. Prometheus scrapes the replicas. */
export class MonitoredWorld extends OperatorWorld {
  readonly scrapes: Scrape[] = [];
  readonly #jobs = new TestJobs();
  readonly #replicas = new Map<string, { metrics: Metrics; host: VirtualHost; isOver: boolean }>();

  constructor() {
    super();
    this.#scrape();
  }

  get now(): number {
    return wallTimeOf(this.time);
  }

  advance(minutes: number): Promise<void> {
    return this.time.advance(minutes * 60_000);
  }

  /** Starts a replica in a Pod of its own. */
  replica(pod: string): Replica {
    const { host, requests, leasehold, renewalObservers } = this.process(pod, '');
    const metrics = new Metrics(host);
    renewalObservers.push(metrics.onRenewal);
    const stopping = new AbortController();
    const scraped = { metrics, host, isOver: false };
    const replica: Replica = {
      pod,
      host,
      requests,
      metrics,
      stop: () => {
        stopping.abort();
        scraped.isOver = true;
      },
    };
    interceptRequests(requests, (request, send) =>
      request.path.startsWith('/apis/batch/')
        ? Promise.resolve(this.#jobs.serve(request, this.now))
        : send(),
    );
    count(replica);
    const operator = new Manager({
      requests,
      clock: host,
      // Make the retry jitter always choose the longest backoff. Some alerts fire or clear only after a retry, and the
      // longest backoff is their worst case.
      random: () => 0.999,
      report: (report) => metrics.report(report),
      namespaces: undefined,
      stuckAfter: 20,
      podLocks: true,
      jobLocks: true,
    });
    metrics.observe(operator);
    void operator.runReplica(stopping.signal);
    const lead = async ({ signal }: { signal: AbortSignal }): Promise<void> => {
      metrics.leads(true);
      try {
        await operator.runControllers(signal);
      } finally {
        metrics.leads(false);
      }
    };
    void leasehold.election(ELECTION, ELECTION_TIMES).run(lead, { signal: stopping.signal });
    this.#replicas.set(pod, scraped);
    return replica;
  }

  #scrape(): void {
    const at = this.now;
    let number = 0;
    for (const [pod, { metrics, host, isOver }] of this.#replicas) {
      number += 1;
      const target = {
        namespace: 'leasehold',
        job: 'leasehold-operator',
        pod,
        instance: `10.0.0.${number}:8080`,
      };
      const isUp = !isOver && host.state === 'running';
      void (isUp ? metrics.registry.metrics() : Promise.resolve('')).then((text) => {
        this.scrapes.push({ at, target, text });
      });
    }
    this.time.schedule(SCRAPE_INTERVAL_MS, () => this.#scrape());
  }
}

/**
 * Wraps the API client of the replica. The wrapper counts each request in the metrics, and rejects a request if
 * `refuse` returns a status.
 */
function count(replica: Replica): void {
  const { requests, metrics } = replica;
  const send = requests.request.bind(requests);
  const open = requests.openWatch.bind(requests);
  const intercept = async <T>(
    verb: string,
    perform: () => Promise<Outcome<T>>,
  ): Promise<Outcome<T>> => {
    if (verb === 'update' && replica.updateDelayMs)
      await pause(replica.host, replica.updateDelayMs);
    const status = replica.refuse?.(verb);
    const outcome = status === undefined ? await perform() : rejection(status, replica.refusal);
    metrics.countRequest(verb, codeOf(outcome), reasonOf(outcome));
    return outcome;
  };
  requests.request = (request) => intercept(verbOf(request), () => send(request));
  requests.openWatch = (...words) => intercept('watch', () => open(...words));
}

function rejection(status: number, message = 'refused'): Outcome<never> {
  const more = { status, retryAfter: undefined };
  if (status >= 500) return { kind: 'unknown', sent: true, error: new Error('refused'), ...more };
  return { kind: 'refused', reason: '', message, causes: [], ...more };
}
