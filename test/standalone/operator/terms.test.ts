import { beforeEach, describe, expect, it } from 'vitest';
import { microTime } from '../../../src/protocol/lease.ts';
import type { Report } from '../../../src/operator/events/report.ts';
import { unknown } from '../sim/world/responses.ts';
import {
  CRASH_DELAY_MS,
  OperatorWorld,
  electionLease,
  intercept,
  type TestPod,
} from './operator-world.ts';

/**
 * A timeout far below the lease duration of 15 s. The Lease cannot expire this quickly. So if a candidate takes over
 * within this time, the operator must have released the Lease.
 */
const SOON_MS = CRASH_DELAY_MS + 3_000;
const OPTED_IN = { 'leasehold.dev/reclaim': 'enabled' };

let world: OperatorWorld;

beforeEach(() => {
  world = new OperatorWorld();
});

/** Creates a Pod whose process does not know its Pod. Like other libraries, it writes only an identity. */
async function anonymousPod(name: string): Promise<TestPod> {
  const { uid } = await world.pod(name);
  return { ...world.process(name, ''), uid };
}

/** Creates a leader Pod and a candidate Pod, and lets the term run for 5 s. */
async function leaderAndSuccessor(identity?: string) {
  const leader = await anonymousPod('leader');
  const successor = await world.pod('successor');
  const options = identity === undefined ? {} : { identity };
  await world.time.settled(leader.leasehold.election('controller', options).acquire());
  const next = successor.leasehold.election('controller').acquire();
  await world.time.advance(5_000);
  return { leader, successor, next };
}

const holder = (): string => world.lease('controller')?.spec?.holderIdentity ?? '';
const optIn = (): Promise<void> =>
  world.patchLease('controller', { metadata: { labels: OPTED_IN } });
const releases = (reports: readonly Report[]): Report[] =>
  reports.filter(({ type }) => type === 'released' || type === 'failed');

describe('the Lease of a leader whose container has terminated', () => {
  it('is released as in a clean shutdown, and the next candidate takes over', async () => {
    const { reports } = world.leader();
    const { leader, next } = await leaderAndSuccessor();
    await optIn();
    await world.patchLease('controller', { metadata: { annotations: { note: 'kept' } } });
    await world.die(leader);
    await world.time.settled(next, SOON_MS);
    expect(holder()).toMatch(/^successor_/);
    expect(world.lease('controller')).toMatchObject({
      metadata: { annotations: { note: 'kept' } },
      spec: { leaseTransitions: 1 },
    });
    expect(releases(reports)).toMatchObject([
      {
        type: 'released',
        lease: 'controller',
        proof: { pod: 'leader', container: 'main', containerID: 'containerd://1' },
      },
    ]);
  });

  it('becomes free, with leaseTransitions unchanged, if there is no other candidate', async () => {
    world.leader();
    const leader = await world.pod('leader');
    await world.createLease(electionLease('controller', leader.name, OPTED_IN));
    await world.time.advance(2_000);
    await world.reportTermination(leader);
    await world.time.advance(SOON_MS);
    const { spec } = world.lease('controller') ?? {};
    expect(spec).toMatchObject({
      holderIdentity: '',
      leaseDurationSeconds: 1,
      leaseTransitions: 7,
    });
    expect(spec?.acquireTime).toBe(spec?.renewTime);
  });

  it('is not released if the reclaim label is missing or set to "disabled"', async () => {
    const { reports } = world.leader();
    const { leader } = await leaderAndSuccessor();
    await world.die(leader);
    await world.time.advance(SOON_MS);
    expect(holder()).toMatch(/^leader_/);
    await world.labelNamespace(OPTED_IN);
    await world.patchLease('controller', {
      metadata: { labels: { 'leasehold.dev/reclaim': 'disabled' } },
    });
    await world.reportTermination(leader, { exitCode: 1 });
    await world.time.advance(SOON_MS);
    expect(holder()).toMatch(/^leader_/);
    expect(releases(reports)).toEqual([]);
  });

  it('is released in an opted-in namespace, while other Leases there are not changed', async () => {
    world.leader();
    await world.labelNamespace(OPTED_IN);
    const { leader, next } = await leaderAndSuccessor();
    await world.createLease(electionLease('of-the-living', 'successor'));
    const heartbeat = { holderIdentity: 'leader', renewTime: '2026-01-01T00:16:41.000000Z' };
    await world.createLease({ metadata: { name: 'heartbeat' }, spec: heartbeat });
    await world.die(leader);
    await world.time.settled(next, SOON_MS);
    expect(world.lease('of-the-living')?.spec?.holderIdentity).toBe('successor');
    expect(world.lease('heartbeat')?.spec?.holderIdentity).toBe('leader');
  });

  it('is released by the next operator if no operator was active when the container terminated', async () => {
    const { leader, next } = await leaderAndSuccessor();
    await optIn();
    await world.die(leader);
    await world.time.advance(1_000);
    world.leader();
    // The operator started after the container terminated. So the operator first waits until the last renewal is older
    // than 40 % of the lease duration. This step therefore needs a longer timeout.
    await world.time.settled(next, 10_000 + CRASH_DELAY_MS);
  });

  it('is released only once if two operators lead at the same time', async () => {
    const operators = [world.leader(), world.leader()];
    const { leader, next } = await leaderAndSuccessor();
    await optIn();
    await world.die(leader);
    await world.time.settled(next, SOON_MS);
    await world.time.advance(60_000);
    expect(operators.flatMap(({ reports }) => releases(reports))).toHaveLength(1);
    expect(world.lease('controller')?.spec?.leaseTransitions).toBe(1);
  });

  it('is released only once if the response is lost', async () => {
    const { requests, reports, lead } = world.operator();
    let writes = 0;
    intercept(requests, async (request, send) => {
      const outcome = await send();
      if (request.method !== 'PUT') return outcome;
      writes += 1;
      return unknown('the answer was lost');
    });
    lead();
    const leader = await world.pod('leader');
    await world.createLease(electionLease('controller', leader.name, OPTED_IN));
    await world.time.advance(2_000);
    await world.reportTermination(leader);
    await world.time.advance(SOON_MS);
    expect(holder()).toBe('');
    expect(writes).toBe(1);
    expect(releases(reports)).toHaveLength(1);
  });
});

describe('a leader that is not proven dead', () => {
  it("keeps the Lease if a replacement Pod with the same name has not reached the operator's cache yet", async () => {
    const { reports, host, requests, operator } = world.leader();
    const { leader } = await leaderAndSuccessor('leader');
    await optIn();
    world.crash(leader);
    await world.time.advance(2_000);
    intercept(requests, async (request, send) => {
      const outcome = await send();
      // Force-delete the Pod and create a new one with the same name, while the operator's Pod watch is disconnected.
      if (
        request.method === 'GET' &&
        request.path.endsWith('/leases') &&
        operator.cache.pods.size === 2
      ) {
        requests.breakWatches();
        await world.deletePod(leader);
        await world.pod('leader');
      }
      return outcome;
    });
    await world.reportTermination(leader);
    await world.time.advance(5_000);
    expect(host.state).toBe('running');
    expect(holder()).toBe('leader');
    expect(releases(reports).filter(({ type }) => type === 'released')).toEqual([]);
  });

  it("keeps the Lease after a renewal between the operator's read and the operator's write", async () => {
    const { requests, reports, lead } = world.operator();
    const { leader, next } = await leaderAndSuccessor('leader');
    await optIn();
    world.crash(leader);
    await world.time.advance(2_000);
    let renewed = '';
    intercept(requests, async (request, send) => {
      if (request.method === 'PUT' && renewed === '') {
        renewed = microTime(leader.host.wall());
        await world.patchLease('controller', { spec: { renewTime: renewed } });
      }
      return send();
    });
    await world.reportTermination(leader);
    lead();
    await world.time.advance(5_000);
    expect(renewed).not.toBe('');
    expect(holder()).toBe('leader');
    expect(releases(reports)).toEqual([]);
    // The next candidate takes over only when the Lease expires.
    await world.time.settled(next);
  });
});

it('the operator does not change an election Lease that is recreated between its read and its write', async () => {
  const { requests, reports } = world.leader();
  const leader = await anonymousPod('leader');
  await world.time.settled(leader.leasehold.election('controller').acquire());
  await optIn();
  await world.time.advance(5_000);
  const before = world.lease('controller');
  const now = (): string => microTime(leader.host.wall());
  let writes = 0;
  intercept(requests, async (request, send) => {
    if (request.method !== 'PUT' || !request.path.endsWith('/leases/controller')) {
      return send();
    }
    writes += 1;
    if (writes === 1) {
      await world.deleteLease('controller');
      const spec = { ...before?.spec, renewTime: now() };
      await world.createLease({ metadata: { name: 'controller', labels: OPTED_IN }, spec });
    } else {
      // Simulate a live leader: renew the Lease before the operator can retry its PUT.
      await world.patchLease('controller', { spec: { renewTime: now() } });
    }
    return send();
  });
  await world.die(leader);
  await world.time.advance(SOON_MS);
  expect(writes).toBe(1);
  expect(world.lease('controller')?.spec?.holderIdentity).toMatch(/^leader_/);
  expect(reports.filter(({ type }) => type === 'released')).toEqual([]);
});
