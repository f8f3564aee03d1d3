import { beforeEach, describe, expect, it } from 'vitest';
import { untilAborted } from '../../../../src/index.ts';
import { ApiServer, connectToServer } from '../../../../src/testing/index.ts';
import { LONG_TTL } from '../../../../harness/util/durations.ts';
import { InstrumentedCluster } from './instrumented-cluster.ts';
import { registerSdk, samplesOf, type Sdk } from './sdk.ts';

let sdk: Sdk;
let cluster: InstrumentedCluster;

beforeEach(async () => {
  sdk = await registerSdk();
  cluster = new InstrumentedCluster();
});

async function samplesAfter(ms: number, metric: string): Promise<string[]> {
  await cluster.time.advance(ms);
  return samplesOf(await sdk.scrape(), metric);
}

function idle({ signal }: { signal: AbortSignal }): Promise<void> {
  return untilAborted(signal);
}

describe('leasehold.election.leading', () => {
  const after = (ms: number): Promise<string[]> => samplesAfter(ms, 'leasehold_election_leading');
  const [STANDBY, LEADER] = [0, 1].map((value) => [`{leasehold_election="controller"} ${value}`]);

  it('is 0 in a standby, 1 in the leader, and stays 0 after the candidacy', async () => {
    const other = await cluster.client('other', { telemetry: { observe: () => undefined } });
    const term = await cluster.time.settled(other.leasehold.election('controller').acquire());
    const { leasehold } = await cluster.client('a');
    const election = leasehold.election('controller');
    expect(await after(0)).toEqual([]);
    const stop = new AbortController();
    void election.run(idle, { signal: stop.signal });
    expect(await after(1_000)).toEqual(STANDBY);
    void term.resign();
    expect(await after(1_000)).toEqual(LEADER);
    stop.abort();
    expect(await after(1_000)).toEqual(STANDBY);
    await cluster.time.settled(election.acquire());
    expect(await after(0)).toEqual(LEADER);
    await cluster.time.settled(leasehold.close());
    expect([await after(0), await after(0)]).toEqual([STANDBY, STANDBY]);
  });

  it('is 0 after a pause that has outlasted the term, before any timer has fired', async () => {
    const { leasehold, host } = await cluster.client('a');
    await cluster.time.settled(leasehold.election('controller').acquire());
    expect(await after(0)).toEqual(LEADER);
    host.pause();
    expect(await after(60_000)).toEqual(STANDBY);
  });

  it('is 1 if any clients of the process lead', async () => {
    for (const namespace of ['default', 'kube-public', 'default']) {
      const { leasehold } = await cluster.client(namespace, { namespace });
      void leasehold.election('controller').run(idle);
      expect(await after(1_000)).toEqual(LEADER);
    }
  });
});

describe('leasehold.shards.owned', () => {
  const after = (ms: number): Promise<string[]> => samplesAfter(ms, 'leasehold_shards_owned');
  const owned = (count: number): string[] => [`{leasehold_shards="parts"} ${count}`];

  it('follows a rebalance, and stays 0 after the membership', async () => {
    const { leasehold } = await cluster.client('a');
    const stop = new AbortController();
    void leasehold.shards('parts', { count: 4 }).run(idle, { signal: stop.signal });
    expect(await after(0)).toEqual(owned(0));
    expect(await after(5_000)).toEqual(owned(4));
    const other = await cluster.client('other', { telemetry: { observe: () => undefined } });
    void other.leasehold.shards('parts', { count: 4 }).run(idle);
    expect(await after(10_000)).toEqual(owned(2));
    stop.abort();
    expect([await after(20_000), await after(0)]).toEqual([owned(0), owned(0)]);
  });

  it('adds up the clients of a process', async () => {
    for (const name of ['a', 'b']) {
      const { leasehold } = await cluster.client(name);
      void leasehold.shards('parts', { count: 4 }).run(idle);
    }
    expect(await after(10_000)).toEqual(owned(4));
  });

  it('does not count a lost shard whose work still runs', async () => {
    const { leasehold, host } = await cluster.client('a');
    void leasehold.shards('parts', { count: 4 }).run(() => new Promise<void>(() => undefined));
    expect(await after(5_000)).toEqual(owned(4));
    host.cut = true;
    expect(await after(30_000)).toEqual(owned(0));
  });
});

describe('leasehold.job.run', () => {
  const OPTIONS = { every: '1m', atMost: '10s' };
  const labels = (outcome: string, isError = true): string =>
    `{leasehold_job="report",leasehold_outcome="${outcome}"${isError ? `,error_type="${outcome}"` : ''}}`;

  it('has the duration of runs by outcome', async () => {
    const { leasehold, sleep } = await cluster.client('a');
    const job = leasehold.job('report', OPTIONS);
    for (const work of [
      () => sleep(2_000),
      () => sleep(500.25).then(() => Promise.reject(new Error('no paper'))),
      idle,
    ]) {
      job.tryRun(work).catch(() => undefined);
      await cluster.time.advance(60_000);
    }
    expect(await samplesAfter(0, 'leasehold_job_run_sum')).toEqual([
      `${labels('done', false)} 2`,
      `${labels('failed')} 0.50025`,
      `${labels('timed-out')} 10`,
    ]);
  });

  it.for([
    ['is complete', false],
    ['may have ended early', true],
  ] as const)('marks a stopped run as an error only if it must: it %s', async ([, isError]) => {
    const { leasehold, sleep } = await cluster.client('a');
    const stop = new AbortController();
    leasehold
      .job('report', OPTIONS)
      .tryRun((run) => sleep(2_000, isError ? run.signal : undefined), { signal: stop.signal })
      .catch(() => undefined);
    await cluster.time.advance(1_000);
    stop.abort();
    expect(await samplesAfter(10_000, 'leasehold_job_run_count')).toEqual([
      `${labels('stopped', isError)} 1`,
    ]);
  });

  it('counts the run of a dead process in another replica', async () => {
    const dying = await cluster.client('dying', { telemetry: { observe: () => undefined } });
    void dying.leasehold.job('report', OPTIONS).tryRun(idle);
    await cluster.time.advance(1_000);
    dying.crash();
    const { leasehold } = await cluster.client('a');
    void leasehold.job('report', OPTIONS).run(() => undefined);
    expect(await samplesAfter(180_000, 'leasehold_job_run_count')).toContain(`${labels('lost')} 1`);
  });
});

it('connect() reports gauges, runs and spans to the registered SDK', async () => {
  await using server = await ApiServer.start();
  await using leasehold = await connectToServer(server, { ttl: LONG_TTL });
  await leasehold.election('controller').acquire();
  await leasehold.job('report', { every: '1h', atMost: '10m' }).tryRun(() => undefined);
  const text = await sdk.scrape();
  expect(samplesOf(text, 'leasehold_election_leading')).toEqual([
    '{leasehold_election="controller"} 1',
  ]);
  expect(samplesOf(text, 'leasehold_job_run_count')).toHaveLength(1);
  expect(sdk.spans.map(({ name }) => name)).toEqual(['run report']);
});
