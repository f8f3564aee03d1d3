import { load } from 'js-yaml';
import { beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { codeBlockWith } from '../../../../harness/docs/code-blocks.ts';
import { untilAborted } from '../../../../src/index.ts';
import { SidecarMetrics } from '../../../../src/sidecar/metrics.ts';
import { wallTimeOf } from '../../../../src/testing/virtual/host.ts';
import { evaluate, findPrometheus, type Scrape } from '../../../cluster/chart/prometheus.ts';
import { InstrumentedCluster, type Client, type ClientOptions } from './instrumented-cluster.ts';
import { registerSdk } from './sdk.ts';

const BUILD_TIMEOUT_MS = 900_000;
const MINUTE_MS = 60_000;
const SCRAPE_INTERVAL_MS = 30_000;
const RULES = load(codeBlockWith('docs/reference/telemetry.md', 'alert: NoLeader')) as object;

interface Exporter extends Pick<ClientOptions, 'telemetry'> {
  readonly scrape: () => Promise<string>;
}

const EXPORTERS: Record<string, () => Promise<Exporter>> = {
  'the OpenTelemetry SDK': async () => {
    const sdk = await registerSdk();
    return { scrape: () => sdk.scrape() };
  },
  'a sidecar': () => {
    const metrics = new SidecarMetrics(0);
    return Promise.resolve({
      telemetry: { observe: (event) => metrics.observe(event), meters: metrics.meters },
      scrape: () => metrics.registry.metrics(),
    });
  },
};

interface Replica extends Client {
  isReachable: boolean;
}

beforeAll(async () => {
  await findPrometheus();
}, BUILD_TIMEOUT_MS);

describe.for(Object.entries(EXPORTERS))('the alerts of the manual, on %s', ([, startExporter]) => {
  let cluster: InstrumentedCluster;
  let targets: Map<string, () => Promise<string>>;
  let scrapes: Scrape[];

  beforeEach(() => {
    cluster = new InstrumentedCluster();
    targets = new Map();
    scrapes = [];
  });

  /** A second call for a Pod is a restart of its container, which keeps the labels. */
  async function start(pod: string, namespace = 'default'): Promise<Replica> {
    const { scrape, ...options } = await startExporter();
    const replica = {
      ...(await cluster.client(pod, { ...options, namespace })),
      isReachable: true,
    };
    targets.set(pod, async () =>
      replica.isReachable && replica.host.state === 'running' ? scrape() : '',
    );
    return replica;
  }

  async function advance(minutes: number): Promise<void> {
    for (let ms = 0; ms < minutes * MINUTE_MS; ms += SCRAPE_INTERVAL_MS) {
      await cluster.time.advance(SCRAPE_INTERVAL_MS);
      const at = wallTimeOf(cluster.time);
      for (const [pod, scrape] of targets) {
        const target = { namespace: 'billing', pod, instance: `${pod}:9464` };
        scrapes.push({ at, target, text: await scrape() });
      }
    }
  }

  /** The first and the last minute in which the alert fired, counted from the start of the test. */
  async function firings(alert: string): Promise<[summary: unknown, from: number, to: number][]> {
    const { alerts } = await evaluate({ rules: RULES, queries: [], scrapes, honorLabels: false });
    const minute = (at: number): number =>
      Math.floor((at - (scrapes[0]?.at ?? 0) + SCRAPE_INTERVAL_MS) / MINUTE_MS);
    return alerts
      .filter(({ name }) => name === alert)
      .map(({ annotations, from, until }) => [annotations.summary, minute(from), minute(until)]);
  }

  describe('for elections', () => {
    const NO_LEADER = 'Election controller in billing has no leader';
    let isHealthy: boolean;

    beforeEach(() => void (isHealthy = true));

    async function candidate(pod: string, namespace?: string): Promise<Replica> {
      const replica = await start(pod, namespace);
      const election = replica.leasehold.election('controller', { health: () => isHealthy });
      void election.run(({ signal }) => untilAborted(signal));
      await cluster.time.advance(0);
      return replica;
    }

    it('stay silent during a rollout and a crash of the leader', async () => {
      const [first, second] = [await candidate('a'), await candidate('b')];
      await advance(3);
      void first.leasehold.close();
      await advance(3);
      await candidate('c');
      second.crash();
      await advance(5);
      expect([...(await firings('NoLeader')), ...(await firings('TwoLeaders'))]).toEqual([]);
    });

    it('fire NoLeader while no replica can lead', async () => {
      await candidate('a');
      await candidate('b');
      await advance(3);
      isHealthy = false;
      await advance(5);
      isHealthy = true;
      await advance(3);
      expect(await firings('NoLeader')).toEqual([[NO_LEADER, 5, 8]]);
    });

    it('fire NoLeader if the process lives on after its candidacy', async () => {
      const { leasehold } = await candidate('a');
      await advance(3);
      void leasehold.close();
      await advance(5);
      expect(await firings('NoLeader')).toEqual([[NO_LEADER, 5, 8]]);
    });

    it('keep firing NoLeader after the loss of all replicas', async () => {
      const replicas = [await candidate('a'), await candidate('b')];
      await advance(3);
      for (const { crash } of replicas) crash();
      await advance(120);
      expect(await firings('NoLeader')).toEqual([[NO_LEADER, 5, 123]]);
    });

    it('stay silent if the leader is scraped through two Services', async () => {
      await candidate('a');
      await candidate('b');
      await advance(5);
      scrapes = scrapes.flatMap((one) => [
        one,
        { ...one, target: { ...one.target, job: 'other' } },
      ]);
      expect([...(await firings('NoLeader')), ...(await firings('TwoLeaders'))]).toEqual([]);
    });

    it('fire TwoLeaders if a replica uses the Lease of another namespace', async () => {
      await candidate('a');
      await advance(3);
      await candidate('b', 'kube-public');
      await advance(5);
      expect(await firings('TwoLeaders')).toEqual([
        ['Election controller in billing has 2 leaders', 5, 8],
      ]);
    });
  });

  describe('for jobs', () => {
    const FAILING = 'A run of job report in billing has failed';

    /** Runs the job once, and lets a minute pass. */
    async function run({ leasehold, sleep }: Replica, outcome: string, ms = 1_000): Promise<void> {
      const work = async (): Promise<void> => {
        await sleep(ms);
        if (outcome === 'failed') throw new Error('no paper');
      };
      const job = leasehold.job('report', { every: '1m', atMost: '30s' });
      job.tryRun(work).catch(() => undefined);
      await advance(1);
    }

    it('stay silent while the runs succeed, also across a restart', async () => {
      const replica = await start('a');
      await run(replica, 'done');
      await run(replica, 'done');
      replica.crash();
      await run(await start('a'), 'done');
      expect(await firings('JobFailing')).toEqual([]);
    });

    it('fire JobFailing for 15 minutes after the first failure, and after a later one', async () => {
      const replica = await start('a');
      await run(replica, 'done');
      for (let failure = 0; failure < 2; failure += 1) {
        await run(replica, 'failed');
        await advance(19);
      }
      expect(await firings('JobFailing')).toEqual([
        [FAILING, 1, 16],
        [FAILING, 21, 36],
      ]);
    });

    it.for([
      ['in a new Pod', 'b'],
      ['in the same Pod, whose count was 1 before', 'a'],
    ] as const)('fire JobFailing for the first failure after a restart %s', async ([, pod]) => {
      const replica = await start('a');
      await run(replica, 'failed');
      await advance(19);
      replica.crash();
      await run(await start(pod), 'failed', 1_000.01);
      await advance(19);
      expect(await firings('JobFailing')).toEqual([
        [FAILING, 0, 15],
        [FAILING, 20, 35],
      ]);
    });

    it('keep firing JobFailing after the loss of all replicas', async () => {
      const replica = await start('a');
      await run(replica, 'failed');
      replica.crash();
      await advance(20);
      expect(await firings('JobFailing')).toEqual([[FAILING, 0, 15]]);
    });

    it('do not repeat an old failure after scrapes have failed', async () => {
      const replica = await start('a');
      await run(replica, 'failed');
      await advance(19);
      replica.isReachable = false;
      await advance(20);
      replica.isReachable = true;
      await advance(20);
      expect(await firings('JobFailing')).toEqual([[FAILING, 0, 15]]);
    });
  });
});
