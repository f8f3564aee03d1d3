import { ServerMetrics } from '../../../src/cli/commands/server/metrics.ts';
import { serve } from '../../../src/lock-server/server/serve.ts';
import { TestCluster, type TestProcess } from '../../../src/testing/index.ts';
import type { Scrape } from './prometheus.ts';

/** The chart's default scrape interval. */
const SCRAPE_INTERVAL_MS = 30_000;
const EPOCH = Date.UTC(2026, 0, 1);

/** A lock server in a Pod that Prometheus scrapes. */
export interface MonitoredServer {
  readonly process: TestProcess;
  /** The fraction of the time in which the server is busy. */
  load: number;
  crash(): void;
}

/** A simulated cluster that runs lock servers in virtual time. Prometheus scrapes the lock servers. */
export class LockServerWorld {
  readonly cluster = new TestCluster();
  readonly scrapes: Scrape[] = [];
  readonly #scraped = new Map<string, () => Promise<string>>();
  #elapsed = 0;

  get now(): number {
    return EPOCH + this.#elapsed;
  }

  server(pod: string, ttl = '5s'): MonitoredServer {
    let busy = 0;
    let sampledAt = this.#elapsed;
    const metrics = new ServerMetrics('orders', () => {
      busy += ((this.#elapsed - sampledAt) / 1_000) * server.load;
      sampledAt = this.#elapsed;
      return busy;
    });
    const process = this.cluster.process(pod, { ttl, onEvent: metrics.observe });
    const onReady = (host: ServerMetrics['host']): void => void (metrics.host = host);
    void serve(process.leasehold, 'orders', { signal: new AbortController().signal, onReady });
    const server: MonitoredServer = {
      process,
      load: 0.1,
      crash: () => {
        process.crash();
        this.#scraped.delete(pod);
      },
    };
    this.#scraped.set(pod, () => metrics.registry.metrics());
    return server;
  }

  async advance(minutes: number): Promise<void> {
    for (const until = this.#elapsed + minutes * 60_000; this.#elapsed < until;) {
      await this.cluster.advance(SCRAPE_INTERVAL_MS);
      this.#elapsed += SCRAPE_INTERVAL_MS;
      await this.#scrape();
    }
  }

  async #scrape(): Promise<void> {
    for (const pod of ['server-a', 'server-b', 'server-c']) {
      const target = { namespace: 'shop', job: 'leasehold/leasehold-servers', pod, instance: pod };
      const text = (await this.#scraped.get(pod)?.()) ?? '';
      this.scrapes.push({ at: this.now, target, text });
    }
  }
}
