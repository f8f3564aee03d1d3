import { beforeEach, describe, expect, it } from 'vitest';
import { Manager } from '../../../src/operator/manager.ts';
import { ELECTION, ELECTION_TIMES } from '../../../src/operator/own-election.ts';
import { ANY_CONTAINER, LEADER_POD_ANNOTATION, microTime } from '../../../src/protocol/lease.ts';
import { wallTimeOf } from '../../../src/testing/virtual/host.ts';
import { untilAborted } from '../../../src/util/abort.ts';
import { pause } from '../../../src/util/clock.ts';
import {
  CRASH_DELAY_MS,
  OperatorWorld,
  intercept,
  seconds,
  type TestOperator,
  type TestPod,
} from './operator-world.ts';

/** Virtual time in which the operator reacts and the crash delay passes, but nothing expires. */
const SOON_MS = CRASH_DELAY_MS + 100;

let world: OperatorWorld;
/** When each container ended, which a later status repeats. */
const ends = new Map<string, string>();

beforeEach(() => {
  world = new OperatorWorld();
  ends.clear();
});

const holder = (name = 'controller'): string => world.lease(name)?.spec?.holderIdentity ?? '';
const now = (): string => microTime(wallTimeOf(world.time));

/** Lets the process lead for 5 s, while another one campaigns. */
async function lead({ leasehold }: TestPod): Promise<void> {
  await world.time.settled(leasehold.election('controller', { identity: 'first' }).acquire());
  void world
    .process('other', '')
    .leasehold.election('controller', { identity: 'second' })
    .acquire();
  await world.time.advance(5_000);
}

/** Reports these containers as terminated, and lets the operator react. */
async function terminate(pod: TestPod, ...containers: string[]): Promise<void> {
  const containerStatuses = containers.map((name) => {
    const finishedAt = ends.get(`${pod.uid}/${name}`) ?? seconds(wallTimeOf(world.time));
    ends.set(`${pod.uid}/${name}`, finishedAt);
    const times = { startedAt: seconds(pod.startedAt), finishedAt };
    const terminated = { containerID: `cri://${name}`, exitCode: 137, reason: 'Error', ...times };
    return { ...world.containerStatus({ terminated }), name };
  });
  await world.status(pod, { containerStatuses });
  await world.time.advance(SOON_MS);
}

async function kill(pod: TestPod): Promise<void> {
  world.crash(pod);
  await terminate(pod, 'main');
}

describe('with an operator and default settings', () => {
  let operator: TestOperator;
  let pod: TestPod;
  let neighbor: TestPod;

  beforeEach(async () => {
    operator = world.leader();
    await world.time.advance(1_000);
    neighbor = await world.pod('neighbor');
    pod = await world.pod('worker', ['proxy']);
  });

  it('a killed leader is replaced after 3 s, although its mesh proxy runs', async () => {
    await lead(pod);
    await kill(pod);
    expect(holder()).toBe('second');
    expect(
      world.lease('controller')?.metadata.annotations?.[LEADER_POD_ANNOTATION],
    ).toBeUndefined();
  });

  it('a leader that is killed before its first renewal is released', async () => {
    await world.time.settled(pod.leasehold.election('controller').acquire());
    await world.time.advance(1_000);
    await kill(pod);
    expect(holder()).toBe('');
  });

  it('a leader keeps its Lease when its proxy or another Pod ends', async () => {
    await lead(pod);
    await terminate(pod, 'proxy');
    await kill(neighbor);
    expect(holder()).toBe('first');
  });

  it('a leader keeps its Lease when the previous run of its container is reported late', async () => {
    await world.time.advance(2_000);
    const finishedAt = seconds(wallTimeOf(world.time));
    await world.time.settled(pod.leasehold.election('controller').acquire());
    await world.reportTermination(pod, { finishedAt });
    await world.time.advance(SOON_MS);
    expect(holder()).toMatch(/^worker_/);
  });

  it.each([
    { namespace: 'other', lease: 'disabled', leader: 'first' },
    { namespace: 'disabled', lease: null, leader: 'first' },
    { namespace: 'enabled', lease: 'disabled', leader: 'first' },
    { namespace: 'disabled', lease: 'enabled', leader: 'second' },
  ])(
    'reclaim $namespace on the namespace and $lease on the Lease leaves $leader leading',
    async ({ namespace, lease, leader }) => {
      await lead(pod);
      await world.labelNamespace({ 'leasehold.dev/reclaim': namespace });
      const labels = { 'leasehold.dev/reclaim': lease };
      await world.patchLease('controller', { metadata: { labels } }, 'kubectl');
      await kill(pod);
      expect(holder()).toBe(leader);
    },
  );

  it.each([
    ['begins a term', () => ({ holderIdentity: 'go', acquireTime: now(), leaseTransitions: 1 })],
    ['continues the term under the same identity', () => ({ holderIdentity: 'first' })],
  ])('another library keeps the Lease if it %s, and leaves the annotation', async (_, term) => {
    await lead(pod);
    world.crash(pod);
    await world.patchLease('controller', { spec: { ...term(), renewTime: now() } }, 'client-go');
    await world.time.advance(1_000);
    await terminate(pod, 'main');
    expect(holder()).toBe(term().holderIdentity);
  });

  it.each([
    ['"v":1', '"v":2'],
    ['"main"', '7'],
    ['{', ''],
  ])('an annotation in which %s became "%s" releases nothing', async (before, after) => {
    await lead(pod);
    const written = world.lease('controller')?.metadata.annotations?.[LEADER_POD_ANNOTATION];
    const annotations = { [LEADER_POD_ANNOTATION]: written?.replace(before, after) };
    await world.patchLease('controller', { metadata: { annotations } }, 'kubectl');
    await terminate(pod, 'main', 'proxy');
    expect(holder()).toBe('first');
  });

  it.each([
    ['a sidecar', ANY_CONTAINER],
    ['a process in an unknown container', undefined],
  ])('%s loses its lock and its term when all containers have ended', async (_, container) => {
    await world.editPod(pod.name, { annotations: { 'leasehold.dev/container': 'main' } });
    const process = world.process(pod.name, pod.uid, container);
    await world.time.settled(process.leasehold.lock('invoices').acquire());
    await lead(process);
    await kill(process);
    expect([holder(), world.isRevoked(pod)]).toEqual(['first', false]);
    await terminate(pod, 'main', 'proxy');
    expect([holder(), world.lease('invoices')]).toEqual(['second', undefined]);
  });

  it('a killed member leaves its group after 3 s', async () => {
    await world.time.settled(pod.leasehold.group('workers').join());
    const group = neighbor.leasehold.group('workers');
    await world.time.settled(group.join());
    await world.time.advance(5_000);
    await kill(pod);
    expect(await world.time.settled(group.members())).toHaveLength(1);
  });

  it('the shards of a killed member move after 3 s', async () => {
    const owners = new Map<number, string>();
    for (const { name, leasehold } of [pod, neighbor]) {
      void leasehold.shards('orders', { count: 4 }).run(async ({ shard, signal }) => {
        owners.set(shard, name);
        await untilAborted(signal);
      });
    }
    await world.time.advance(15_000);
    expect(new Set(owners.values())).toEqual(new Set(['worker', 'neighbor']));
    await kill(pod);
    expect(new Set(owners.values())).toEqual(new Set(['neighbor']));
  });

  /** Lets `pod` run a job for 5 s, while `neighbor` stands by. Returns the growing list of the runs' Pods. */
  async function runJob(options: { every: '2s' | '1h'; retries?: number }): Promise<string[]> {
    const runners: string[] = [];
    const started = Promise.withResolvers<undefined>();
    for (const { name, leasehold } of [pod, neighbor]) {
      void leasehold.job('report', { ...options, atMost: '10m' }).run(async ({ signal }) => {
        runners.push(name);
        started.resolve(undefined);
        await untilAborted(signal);
      });
      await world.time.settled(started.promise, 3_600_000);
    }
    await world.time.advance(5_000);
    return runners;
  }

  it('the run of a killed process is retried after 3 s', async () => {
    const runners = await runJob({ every: '1h', retries: 1 });
    await kill(pod);
    await world.time.advance(100);
    expect(runners).toEqual(['worker', 'neighbor']);
  });

  it('a job continues at its next tick, and a slow operator does not end that run', async () => {
    const runners = await runJob({ every: '2s' });
    intercept(operator.requests, async ({ path }, send) => {
      if (path.endsWith('/leases/report')) await pause(operator.host, 3_000);
      return send();
    });
    await kill(pod);
    await world.time.advance(2_500);
    expect(runners).toEqual(['worker', 'neighbor']);
    await world.time.advance(10_000);
    expect(holder('report')).toMatch(/^neighbor-/);
  });
});

it("a standby releases the Lease of the operator's killed leader, and of no other election", async () => {
  const replica = async (name: string): Promise<TestPod> => {
    const pod = await world.pod(name);
    const deps = { requests: pod.requests, clock: pod.host, random: world.nextRandom };
    const manager = new Manager({
      ...deps,
      report: () => undefined,
      namespaces: undefined,
      stuckAfter: 0,
    });
    const election = pod.leasehold.election(ELECTION, ELECTION_TIMES);
    void manager.run(election, 'default', () => undefined, new AbortController().signal);
    await world.time.advance(1_000);
    return pod;
  };
  const leader = await replica('leader');
  await replica('standby');
  const worker = await world.pod('worker');
  await lead(worker);
  world.crash(leader);
  await kill(worker);
  expect(holder()).toBe('first');
  await terminate(leader, 'main');
  expect(holder(ELECTION)).toMatch(/^standby_/);
  await world.time.advance(SOON_MS);
  expect(holder()).toBe('second');
});
