import { beforeEach, describe, expect, test } from 'vitest';
import { ELECTIONS_FIELD_SELECTOR } from '../../../src/operator/controllers/elections/election-observer.ts';
import { createdLease } from '../../../src/protocol/pod-lock/enqueue.ts';
import type { WaitingPod } from '../../../src/protocol/pod-lock/locking-pod.ts';
import { failures, intercept, type TestOperator } from '../operator/operator-world.ts';
import { GATE, GRACE_MS, noticesAbout, PodLockWorld } from './pod-lock-world.ts';

let world: PodLockWorld;
let operator: TestOperator;

beforeEach(async () => {
  world = new PodLockWorld();
  operator = await world.operate();
});

function names(count: number, prefix = 'job'): string[] {
  return Array.from({ length: count }, (_, index) => `${prefix}-${count - index}`);
}

async function finish(name: string): Promise<void> {
  await world.start(name);
  await world.exit(name);
}

/** Leaves out the periodic list of elections, which does not depend on Pods. */
function recordRequests(): string[] {
  const sent: string[] = [];
  intercept(operator.requests, (request, send) => {
    if (request.query?.fieldSelector !== ELECTIONS_FIELD_SELECTOR)
      sent.push(`${request.method} ${request.path}`);
    return send();
  });
  return sent;
}

describe('Pods that take a lock by their label', () => {
  test('run one at a time in order of creation, with growing fencing tokens', async () => {
    const pods = names(20);
    for (const name of pods) await world.gated(name);
    expect(world.entries()).toEqual(pods.slice(0, 9));
    let lastFence = 0n;
    for (const name of pods) {
      expect(world.ungated()).toEqual([name]);
      const fence = BigInt(world.podNamed(name).fence ?? '');
      expect(fence).toBeGreaterThan(lastFence);
      lastFence = fence;
      await finish(name);
    }
    expect(failures(operator.reports)).toEqual([]);
  });

  test('cost at most six writes each, and leave no Lease behind', { tags: 'long' }, async () => {
    const sent = recordRequests();
    const pods = names(20);
    for (const name of pods) await world.gated(name);
    for (const name of pods) await finish(name);
    await world.time.advance(31_000);
    expect([...world.leases('lock'), ...world.leases('session')]).toEqual([]);
    expect(sent.filter((line) => !line.startsWith('GET')).length).toBeLessThanOrEqual(6 * 20);
  });

  test('cause no requests while nothing changes', async () => {
    await world.holderAndNext();
    const sent = recordRequests();
    await world.time.advance(60_000);
    expect(sent).toEqual([]);
  });

  test('keep their session for a while after the release, as a client may be about to read it', async () => {
    await world.gated('job');
    await finish('job');
    await world.time.advance(25_000);
    expect(world.leases('session')).toHaveLength(1);
  });

  test('share the permits of a semaphore, and follow a resize', async () => {
    for (const name of ['a', 'b', 'c', 'd']) await world.gated(name, { permits: '2' });
    expect(world.ungated()).toEqual(['a', 'b']);
    const annotations = { 'leasehold.dev/permits': 'limit=3 stated=2' };
    await world.patchLease('database', { metadata: { annotations } });
    await world.idle();
    expect(world.ungated()).toEqual(['a', 'b', 'c']);
  });

  test('run together as readers, and do not overtake a waiting writer', async () => {
    await world.gated('reader-1', { mode: 'read' });
    await world.gated('reader-2', { mode: 'read' });
    await world.gated('writer');
    await world.gated('reader-3', { mode: 'read' });
    expect(world.ungated()).toEqual(['reader-1', 'reader-2']);
    await finish('reader-1');
    await finish('reader-2');
    expect(world.ungated()).toEqual(['writer']);
  });

  test('are limited to 100 in one record', { tags: 'long' }, async () => {
    for (const name of names(105)) await world.gated(name, { mode: 'read' });
    expect(world.ungated()).toHaveLength(100);
  });

  test('keep the gates of other controllers if an older operator has granted them the lock', async () => {
    await world.gated('job', {}, { schedulingGates: [{ name: 'kueue.x-k8s.io/admission' }, GATE] });
    const pod = world.podNamed('job') as WaitingPod;
    const session = { name: 'job-0123abcd', uid: 'session' };
    const { metadata, spec } = createdLease(
      { pod, seen: 0n, session },
      '2026-01-01T00:00:00.000000Z',
    );
    await world.createLock('database', { ...metadata.annotations }, spec);
    await world.idle();
    expect(world.podNamed('job')).toMatchObject({
      isGated: false,
      otherGates: ['kueue.x-k8s.io/admission'],
    });
  });

  test('stay gated if an option is invalid', async () => {
    await world.gated('job', { permits: 'three' });
    await world.time.advance(3_000);
    expect(world.ungated()).toEqual([]);
    expect(noticesAbout(operator, 'job')).toEqual([
      expect.stringMatching(/^InvalidLockRequest: .*permits is "three": use a whole number/),
    ]);
  });

  test('get an Event that names the current holder', async () => {
    await world.holderAndNext();
    await world.gated('last');
    await world.time.advance(60_000);
    await world.exit('holder');
    await world.time.advance(3_000);
    expect(noticesAbout(operator, 'last')).toEqual([
      'WaitingForLock: waiting for lock database, held by Pod holder',
      'WaitingForLock: waiting for lock database, held by Pod next',
    ]);
  });

  test('get a warning while they wait for a holder that was deleted by force', async () => {
    await world.holderAndNext();
    await world.time.advance(60_000);
    await world.remove('holder');
    await world.time.advance(7_000);
    expect(noticesAbout(operator, 'next').at(-1)).toMatch(/^HolderMissing: Pod holder holds lock/);
    expect(noticesAbout(operator, 'holder')).not.toContainEqual(expect.stringMatching(/^Holder/));
  });

  test('count as a stuck queue behind a process, but not behind a Pod', async () => {
    const isStuck = () => operator.reports.some(({ type }) => type === 'stuck');
    await world.holderAndNext();
    await world.time.advance(400_000);
    expect(isStuck()).toBe(false);
    const acquired = world.process('app', '').leasehold.lock('database').acquire();
    await world.time.advance(1_000);
    await world.exit('holder');
    await finish('next');
    await acquired;
    await world.gated('last');
    await world.time.advance(400_000);
    expect(isStuck()).toBe(true);
  });

  test('get a warning if they have no gate', async () => {
    await world.gated('job', {}, { schedulingGates: [] });
    await world.time.advance(3_000);
    expect(noticesAbout(operator, 'job')).toEqual([expect.stringMatching(/^RunningWithoutLock/)]);
  });

  test('run alone without permits, between Pods that share permits, and get no warning', async () => {
    for (const name of ['a', 'prune', 'b', 'c'])
      await world.gated(name, name === 'prune' ? {} : { permits: '2' });
    for (const holder of ['a', 'prune']) {
      await world.time.advance(60_000);
      expect(world.ungated()).toEqual([holder]);
      await finish(holder);
    }
    expect(world.ungated()).toEqual(['b', 'c']);
    const notices = ['prune', 'b', 'c'].flatMap((name) => noticesAbout(operator, name));
    expect(new Set(notices.map((text) => text.split(':')[0]))).toEqual(new Set(['WaitingForLock']));
  });
});

describe('the hold of a Pod', () => {
  test('continues while its container restarts', async () => {
    await world.holderAndNext();
    await world.exit('holder', 'Running');
    await world.time.advance(10 * GRACE_MS);
    expect(world.ungated()).toEqual(['holder']);
  });

  test('continues while the Pod is terminating', async () => {
    await world.holderAndNext();
    await world.remove('holder', 30);
    await world.time.advance(10 * GRACE_MS);
    expect(world.entries()).toEqual(['holder', 'next']);
  });

  test('continues after its label and annotations are removed', async () => {
    await world.holderAndNext();
    const annotations = { 'leasehold.dev/fence': null, 'leasehold.dev/at-most': '1s' };
    await world.editPod('holder', { labels: { 'leasehold.dev/lock': null }, annotations });
    await world.time.advance(10 * GRACE_MS);
    expect(world.ungated()).toEqual(['holder']);
    await world.exit('holder');
    expect(world.ungated()).toEqual(['next']);
  });

  test.each([
    ['a forced deletion', () => world.remove('holder')],
    [
      'a terminal phase from the control plane',
      async () => {
        await world.exit('holder', 'Running');
        await world.report('holder', { phase: 'Failed' }, 'kube-controller-manager');
      },
    ],
    [
      'a terminal phase with a running container',
      () => world.report('holder', { phase: 'Failed' }),
    ],
  ])('ends only a grace period and a margin after %s', async (_, end) => {
    await world.holderAndNext();
    await end();
    await world.time.advance(GRACE_MS - 1_000);
    expect(world.podNamed('next').isGated).toBe(true);
    await world.time.advance(2_000);
    expect(world.podNamed('next').isGated).toBe(false);
  });

  test('ends at once if the Pod is deleted before it has a node', async () => {
    await world.gated('holder');
    await world.gated('next');
    await world.remove('holder');
    expect(world.ungated()).toEqual(['next']);
  });

  test('is not granted to a waiter that was deleted', async () => {
    await world.holderAndNext();
    await world.gated('last');
    await world.remove('next');
    expect(world.entries()).toEqual(['holder', 'last']);
  });

  test('ends at readiness only with `until: ready`', async () => {
    const ready = { conditions: [{ type: 'Ready', status: 'True' }] };
    await world.holderAndNext({ until: 'ready' });
    await world.gated('last');
    expect(world.ungated()).toEqual(['holder']);
    await world.report('holder', ready);
    await world.start('next');
    await world.report('next', ready);
    expect(world.ungated()).toEqual(['holder', 'next']);
    expect(world.entries()).toEqual(['next', 'last']);
  });

  test('ends `at-most` after the start, even if the operator restarts', async () => {
    await world.gated('first');
    await world.gated('limited', { 'at-most': '10m' });
    await world.gated('next');
    await world.time.advance(900_000);
    await finish('first');
    await world.start('limited');
    await world.time.advance(300_000);
    operator.stop();
    await world.operate();
    await world.time.advance(299_000);
    expect(world.ungated()).toEqual(['limited']);
    await world.time.advance(4_000);
    expect(world.ungated()).toEqual(['limited', 'next']);
  });

  test('is not reported as lost after a normal release', async () => {
    await world.holderAndNext();
    await world.exit('holder');
    await finish('next');
    await world.time.advance(5_000);
    expect(operator.reports.filter(({ type }) => type === 'lost')).toEqual([]);
  });

  test('is in the first lock if the label is edited while the Pod is queued', async () => {
    await world.holderAndNext();
    await world.editPod('next', { labels: { 'leasehold.dev/lock': 'other' } });
    await world.time.advance(5_000);
    expect(world.ungated()).toEqual(['holder']);
    expect(world.entries('other')).toEqual([]);
    await world.exit('holder');
    expect(world.ungated()).toEqual(['next']);
  });
});

describe('Pods and processes on one lock', () => {
  test('exclude each other, with one sequence of fencing tokens', async () => {
    const lock = world.process('app', '').leasehold.lock('database');
    const first = await world.time.settled(lock.acquire());
    await world.gated('job');
    expect(world.ungated()).toEqual([]);
    await world.time.settled(first.release());
    await world.idle();
    const fence = BigInt(world.podNamed('job').fence ?? '');
    expect(await world.time.settled(lock.tryAcquire())).toBeUndefined();
    const waiting = lock.acquire();
    await finish('job');
    const second = await world.time.settled(waiting);
    expect([first.fence < fence, fence < second.fence]).toEqual([true, true]);
  });

  test('are served in order of arrival, also beyond the queue of the record', async () => {
    const early = names(15, 'early');
    for (const name of early) await world.gated(name);
    const waiting = world.process('app', '').leasehold.lock('database').acquire();
    await world.idle();
    await world.gated('late');
    for (const name of early) {
      expect(world.ungated()).toEqual([name]);
      await finish(name);
    }
    await world.time.settled(waiting);
    expect(world.entries()).toEqual(['process', 'late']);
  });

  test('a Pod gets the lock of a crashed process after its TTL and lock-delay', async () => {
    const app = world.process('app', '');
    await world.time.settled(app.leasehold.lock('database', { lockDelay: '20s' }).acquire());
    await world.gated('job');
    await world.time.advance(60_000);
    world.crash(app);
    await world.time.advance(29_000);
    expect(world.ungated()).toEqual([]);
    await world.time.advance(8_000);
    expect(world.ungated()).toEqual(['job']);
  });

  test('a Pod without permits stays out of the way of processes that use the lock as a semaphore', async () => {
    const semaphore = (name: string) =>
      world.process(name, '').leasehold.semaphore('database', { permits: 2 });
    const held = await world.time.settled(semaphore('a').acquire());
    await world.gated('job');
    expect(world.entries()).toEqual(['process']);
    const other = await world.time.settled(semaphore('b').acquire());
    await world.time.settled(Promise.all([held.release(), other.release()]));
    await world.idle();
    expect(world.ungated()).toEqual(['job']);
  });
});
