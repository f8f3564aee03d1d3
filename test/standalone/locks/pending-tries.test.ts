/** Tries of one process for one mutex run one at a time. These tests cover how the turn passes on after a failure. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { Redlock } from '../../../src/adapters/redlock/index.ts';
import { LeaseView } from '../../../src/kube/lease/lease-view.ts';
import type { Leasehold } from '../../../src/index.ts';
import { TestCluster } from '../../../src/testing/index.ts';
import { FORBIDDEN, on, outcomeOf } from '../support/world/helpers.ts';
import { World } from '../support/world/world.ts';

const CALLERS = 100;

function resultOf(trying: Promise<unknown>): Promise<string> {
  return trying.then(
    (held) => (held ? 'held' : 'taken'),
    () => outcomeOf(trying),
  );
}

/** A try subscribes to the Lease each time that it begins to wait for its turn. */
function spyOnWaits() {
  const subscribe = vi.spyOn(LeaseView.prototype, 'subscribe');
  onTestFinished(() => subscribe.mockRestore());
  return subscribe;
}

it('a failed try wakes the next one, and not all others', async () => {
  const { world, time, a } = new World();
  const subscribe = spyOnWaits();
  world.injectEach(on('a', 'create', 'x'), FORBIDDEN);
  const tries = Array.from({ length: CALLERS }, () => resultOf(a.lock('x').tryAcquire()));
  expect(new Set(await time.settled(Promise.all(tries)))).toEqual(new Set(['FORBIDDEN']));
  expect(subscribe.mock.calls.length).toBeLessThan(3 * CALLERS);
});

it.each<[string, (leasehold: Leasehold) => Promise<unknown>]>([
  ['redlock', (one) => new Redlock(one, { retryCount: 10 }).acquire(['x'], 60_000)],
  ['redlock without retries', (one) => new Redlock(one, { retryCount: 0 }).acquire(['x'], 60_000)],
  ['redlock with two keys', (one) => new Redlock(one).acquire(['x', 'y'], 60_000)],
])('in an outage, the work of %s grows linearly with its callers', async (_, call) => {
  const subscribe = spyOnWaits();
  const waitsPerCaller = async (callers: number): Promise<number> => {
    await using cluster = new TestCluster();
    const app = cluster.process('app');
    await cluster.settled(app.leasehold.lock('x').run(() => undefined));
    app.disconnect();
    subscribe.mockClear();
    for (let index = 0; index < callers; index += 1) void resultOf(call(app.leasehold));
    await cluster.advance('20s');
    const waits = subscribe.mock.calls.length;
    app.crash();
    return waits / callers;
  };
  const few = await waitsPerCaller(CALLERS / 10);
  expect(few).toBeGreaterThan(0.5);
  expect(await waitsPerCaller(CALLERS)).toBeLessThan(2 * few);
});

it.each([
  [2, ['FORBIDDEN', 'FORBIDDEN', 'held', 'taken', 'taken']],
  [Infinity, Array<string>(5).fill('FORBIDDEN')],
])(
  'after %d rejections, an old record does not make a free lock seem taken',
  async (n, results) => {
    const { world, time, a, b } = new World();
    const held = await time.settled(b.acquire('x'));
    const lock = a.lock('x');
    expect(await time.settled(lock.tryAcquire())).toBeUndefined();
    await time.settled(held.release());
    await time.advance(1_000);
    let rejections = 0;
    world.injectEach((sent) => on('a', 'create', 'x')(sent) && rejections++ < n, FORBIDDEN);
    const tries = results.map(() => resultOf(lock.tryAcquire()));
    expect(await time.settled(Promise.all(tries))).toEqual(results);
  },
);

it('a try that is aborted just as its turn comes passes the turn on', async () => {
  // The abort has to fall between the wake-up and the start of the try, which are a few microtasks apart.
  for (let microtasks = 0; microtasks < 40; microtasks += 1) {
    const { world, time, a } = new World();
    const lock = a.lock('x');
    const stop = new AbortController();
    const request = a.requests.request.bind(a.requests);
    const abortLater = async (): Promise<void> => {
      for (let left = microtasks; left > 0; left -= 1) await Promise.resolve();
      stop.abort();
    };
    vi.spyOn(a.requests, 'request').mockImplementation(async (sent) => {
      const outcome = await request(sent);
      if (outcome.kind === 'refused') void abortLater();
      return outcome;
    });
    world.injectOnce(on('a', 'create', 'x'), FORBIDDEN);
    const tries = [lock.tryAcquire(), lock.tryAcquire({ signal: stop.signal }), lock.tryAcquire()];
    const [first, second] = await time.settled(Promise.all(tries.map(resultOf)), 1_000);
    expect([first, second]).toEqual(['FORBIDDEN', 'ABORTED']);
    // A late abort finds the second try's CREATE sent. Otherwise the third try must send one.
    expect(world.requests.filter(on('a', 'create', 'x'))).toHaveLength(2);
  }
});
