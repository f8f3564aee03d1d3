import { describe, expect, it } from 'vitest';
import type { Lock } from '../../../src/primitives/hold/lock.ts';
import type { Semaphore } from '../../../src/primitives/hold/semaphore.ts';
import type { VirtualProcess } from '../sim/world/process.ts';
import { World } from '../support/world/world.ts';

const CALLS = 500;
const WORK_MS = 50;

/** Work that blocks the process, and records the longest time for which no timer ran. */
class BlockingWork {
  longestBlockMs = 0;
  #blockedMs = 0;
  readonly #process: VirtualProcess;

  constructor(process: VirtualProcess) {
    this.#process = process;
  }

  readonly run = (): void => {
    const { host } = this.#process;
    if (this.#blockedMs === 0) host.schedule(0, () => (this.#blockedMs = 0));
    host.stall(WORK_MS);
    this.#blockedMs += WORK_MS;
    this.longestBlockMs = Math.max(this.longestBlockMs, this.#blockedMs);
  };
}

describe.each<[string, (process: VirtualProcess) => Lock | Semaphore]>([
  ['a mutex', (process) => process.lock('x')],
  ['one permit', (process) => process.locks.semaphore('x', 1)],
  ['four permits', (process) => process.locks.semaphore('x', 4)],
])('a batch of synchronous calls under %s', (_, limit) => {
  it('lets the event loop turn, and keeps the session', async () => {
    const { time, a } = new World();
    // A longer hold starts the watch, which shows that nobody else waits.
    const first = await time.settled(limit(a).acquire());
    await time.advance(2_000);
    const work = new BlockingWork(a);
    const calls = Array.from({ length: CALLS }, () => limit(a).run(work.run));
    await time.settled(Promise.all([first.release(), ...calls]));
    expect(work.longestBlockMs).toBeLessThanOrEqual(500);
  });

  it('lets another process in', async () => {
    const { world, time, a, b } = new World();
    const work = new BlockingWork(a);
    const calls = Array.from({ length: CALLS }, () => limit(a).run(work.run));
    await time.advance(3_000);
    expect((await world.timed(limit(b).run(() => undefined))).took).toBeLessThan(2_000);
    await time.settled(Promise.all(calls));
  });
});

it('synchronous reads beside a long read of their process let the event loop turn', async () => {
  const { time, a } = new World();
  const read = a.lock('x', { mode: 'shared' });
  const long = await time.settled(read.acquire());
  await time.advance(2_000);
  const work = new BlockingWork(a);
  const loop = async (): Promise<void> => {
    for (let call = 0; call < CALLS; call += 1) await read.run(work.run);
  };
  await time.settled(loop());
  expect([work.longestBlockMs <= 500, long.valid]).toEqual([true, true]);
});

it('asynchronous work passes its permits on, although other code blocks the event loop', async () => {
  const { time, a } = new World();
  const pool = a.locks.semaphore('x', 10);
  const responses: (() => void)[] = [];
  const request = (): Promise<void> => new Promise((respond) => responses.push(respond));
  for (let call = 0; call < 30; call += 1) void pool.run(request).catch(() => undefined);
  await time.runUntil(() => responses.length === 10, 1_000, 'all permits are in use');
  await time.advance(1);
  // All responses arrive in one iteration of the event loop, and handling the first takes long.
  for (const [index, respond] of responses.splice(0).entries()) {
    respond();
    for (let microtask = 0; microtask < 100; microtask += 1) await Promise.resolve();
    if (index === 0) a.host.stall(200);
  }
  expect(responses).toHaveLength(10);
});
