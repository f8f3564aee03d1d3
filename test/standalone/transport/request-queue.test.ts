import { expect, it } from 'vitest';
import { RequestQueue, type Priority } from '../../../src/kube/transport/request-queue.ts';
import { VirtualHost } from '../../../src/testing/virtual/host.ts';
import { VirtualTime } from '../../../src/testing/virtual/time.ts';
import { pause } from '../../../src/util/clock.ts';

const LATENCY_MS = 100;

function pool(connections: number) {
  const time = new VirtualTime();
  const clock = new VirtualHost(time);
  const queue = new RequestQueue(connections, clock);
  /** Resolves with whether the response arrived before the caller gave up. */
  const send = async (priority: Priority, timeoutMs?: number) => {
    const caller = new AbortController();
    if (timeoutMs) clock.schedule(timeoutMs, () => caller.abort());
    const dueAt = timeoutMs && time.now + timeoutMs;
    const release = await queue.acquire(priority, Infinity, caller.signal, dueAt);
    if (!release) return false;
    await pause(clock, LATENCY_MS);
    release();
    return !caller.signal.aborted;
  };
  /** Starts calls with a timeout of 2 s at a multiple of the capacity, and returns the successes as a share of it. */
  const offer = async (load: number, forMs: number) => {
    let successes = 0;
    for (const end = time.now + forMs; time.now < end;) {
      void send('start', 2_000).then((isDone) => (successes += Number(isDone)));
      await time.advance(LATENCY_MS / connections / load);
    }
    return successes / ((connections * forMs) / LATENCY_MS);
  };
  return { time, queue, send, offer };
}

/** @param timeouts - by priority */
async function orderOf(
  priorities: readonly Priority[],
  timeouts: Partial<Record<Priority, number>> = {},
) {
  const { time, send } = pool(1);
  const order: number[] = [];
  void send('normal');
  await time.settled(
    Promise.all(
      priorities.map((one, index) => send(one, timeouts[one]).then(() => order.push(index))),
    ),
  );
  return order;
}

it('sends finishing requests first, and lets other requests pass a backlog of new calls', async () => {
  const starts = Array<Priority>(6).fill('start');
  expect(await orderOf([...starts, 'normal', 'finish'])).toEqual([7, 0, 1, 2, 3, 6, 4, 5]);
});

it.each([
  ['waits for the earlier calls that are due before it', 5_000, [0, 1, 2, 3]],
  ['passes calls that are due after it', 60_000, [2, 0, 1, 3]],
  ['passes calls without a deadline', undefined, [2, 0, 1, 3]],
])('in a burst, a release %s', async (_, start, order) => {
  const timeouts = { release: 7_000, ...(start && { start }) };
  expect(await orderOf(['start', 'start', 'release', 'start'], timeouts)).toEqual(order);
});

it('sends releases first once a caller has given up, until the backlog has ended', async () => {
  const { time, send } = pool(1);
  const order: string[] = [];
  const race = async (...earlier: Promise<unknown>[]) => {
    const calls = (
      [
        ['start', 5_000],
        ['start', 5_000],
        ['release', 7_000],
      ] as const
    ).map(([priority, timeoutMs]) => send(priority, timeoutMs).then(() => order.push(priority)));
    await time.settled(Promise.all([...earlier, ...calls]));
  };
  await race(send('normal'), send('start', 10));
  await race(send('normal'));
  expect(order).toEqual(['release', 'start', 'start', 'start', 'start', 'release']);
});

it('sends releases first while no more calls wait than there are connections', async () => {
  expect(await orderOf(['start', 'release'], { start: 5_000, release: 7_000 })).toEqual([1, 0]);
});

it('sends releases first if the backlog has grown gradually', async () => {
  const { time, send } = pool(1);
  const order: string[] = [];
  for (let count = 0; count < 4; count += 1) void send('normal');
  const calls: Promise<unknown>[] = [];
  for (const priority of ['start', 'start', 'start', 'release'] as const) {
    const timeoutMs = priority === 'start' ? 5_000 : 7_000;
    calls.push(send(priority, timeoutMs).then(() => order.push(priority)));
    await time.advance(LATENCY_MS + 1);
  }
  await time.settled(Promise.all(calls));
  expect(order[0]).toBe('release');
});

it('keeps the order of a long batch in which nobody gives up', async () => {
  const starts = Array<Priority>(100).fill('start');
  expect(await orderOf(starts)).toEqual([...starts.keys()]);
});

it.each([1.2, 3, 10])(
  'keeps 90 percent of the capacity at %d times the load',
  { tags: 'long' },
  async (load) => {
    const { offer } = pool(4);
    await offer(load, 15_000);
    expect(await offer(load, 15_000)).toBeGreaterThan(0.9);
  },
);

it('serves calls without a timeout while the overload lasts', async () => {
  const { offer, send } = pool(16);
  await offer(3, 5_000);
  let served = 0;
  for (let count = 0; count < 20; count += 1) void send('start').then(() => (served += 1));
  await offer(3, 5_000);
  expect(served).toBe(20);
});

it('serves calls with a timeout behind a long batch', async () => {
  const { offer, send, queue } = pool(4);
  for (let count = 0; count < 2_000; count += 1) void send('start');
  await offer(0.2, 5_000);
  expect(await offer(0.2, 20_000)).toBeGreaterThan(0.15);
  expect(queue.isBacklogged).toBe(true);
});

it('frees the connection if all queued callers have given up', async () => {
  const { time, send } = pool(1);
  const calls = [send('start'), send('start', 10), send('normal', 10), send('finish', 10)];
  expect(await time.settled(Promise.all(calls))).toEqual([true, false, false, false]);
  expect(await time.settled(send('start', LATENCY_MS + 1))).toBe(true);
});
