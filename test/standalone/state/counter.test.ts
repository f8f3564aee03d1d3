import { describe, expect, it } from 'vitest';
import { parseState } from '../../../src/protocol/state.ts';
import type { Counter } from '../../../src/primitives/state/counter.ts';
import type { VirtualProcess } from '../sim/world/process.ts';
import { FAULTS, FORBIDDEN, outcomeOf, must, on, rejection } from '../support/world/helpers.ts';
import { World } from '../support/world/world.ts';

const NAME = 'orders';
const orders = (process: VirtualProcess): Counter => process.shared.counter(NAME);

function stored(world: World): string | undefined {
  const lease = world.store.peek(NAME);
  return lease && parseState(lease).fields.get('value');
}

/** Creates a counter with the value 3. Processes `a` and `b` have both incremented it, and `a` made the last write. */
async function usedCounter() {
  const { world, time, a, b } = new World();
  for (const process of [a, b, a]) await time.settled(orders(process).add(1));
  // After a conflict, a process reads the counter before each write. This `add(0)` shows `a` that no other process has
  // written since then. So `a` stops the extra reads.
  await time.settled(orders(a).add(0));
  return { world, time, a, b };
}

describe('a counter', () => {
  it('starts at 0; the first add() costs a GET, a CREATE and a PUT, and each later add() one PUT', async () => {
    const { world, time, a } = new World();
    const counter = orders(a);
    expect(await time.settled(counter.get())).toBe(0);
    expect(world.requestsOn(NAME)).toEqual(['a get']);
    const from = world.requests.length;
    expect(await time.settled(counter.add())).toBe(1);
    expect(world.requestsOn(NAME, from)).toEqual(['a create', 'a replace']);
    const then = world.requests.length;
    expect(await time.settled(counter.add(-4))).toBe(-3);
    expect(world.requestsOn(NAME, then)).toEqual(['a replace']);
    await time.settled(a.close());
    // No session Lease exists, because a counter needs none.
    expect(world.store.names()).toEqual([NAME]);
  });

  it('costs an extra PUT and GET after another process has written, and keeps its value after all clients close', async () => {
    const { world, time, a, b } = await usedCounter();
    const from = world.requests.length;
    expect(await time.settled(orders(b).add(5))).toBe(8);
    expect(world.requestsOn(NAME, from)).toEqual(['b replace', 'b get', 'b replace']);
    await time.settled(Promise.all([a.close(), b.close()]));
    expect(await time.settled(orders(world.process('c')).get())).toBe(8);
  });

  it('costs a GET and a PUT per add() with two alternating writers, and only a PUT with a single writer', async () => {
    const { world, time, a, b } = await usedCounter();
    await time.settled(orders(b).add(1));
    await time.settled(orders(a).add(1));
    const from = world.requests.length;
    for (const process of [b, a, a, a]) await time.settled(orders(process).add(1));
    expect(stored(world)).toBe('9');
    expect(world.requestsOn(NAME, from)).toEqual([
      'b get',
      'b replace',
      'a get',
      'a replace',
      // This GET shows `a` that no other process has written since its last PUT, so its next `add()` skips the GET.
      'a get',
      'a replace',
      'a replace',
    ]);
  });

  it("batches concurrent add() calls into one PUT, and returns each caller's own intermediate value", async () => {
    const { world, time, a } = await usedCounter();
    const from = world.requests.length;
    const counter = orders(a);
    const first = counter.add(1);
    await time.advance(1);
    const sums = await time.settled(
      Promise.all([first, ...Array.from({ length: 100 }, () => orders(a).add(2))]),
    );
    expect(sums).toEqual([4, ...Array.from({ length: 100 }, (_, index) => 6 + 2 * index)]);
    expect(world.requestsOn(NAME, from)).toEqual(['a replace', 'a replace']);
  });

  it('is changed by compareAndSet only if it has the expected value', async () => {
    const { world, time, a, b } = await usedCounter();
    expect(await time.settled(orders(b).compareAndSet(2, 9))).toBe(false);
    expect(await time.settled(orders(b).compareAndSet(3, 10))).toBe(true);
    const from = world.requests.length;
    // Process `a` has cached the value 3, but the counter is now 10. `compareAndSet()` must read the Lease instead of
    // returning false based on its cache.
    expect(await time.settled(orders(a).compareAndSet(10, 11))).toBe(true);
    expect(await time.settled(orders(a).compareAndSet(10, 12))).toBe(false);
    expect(world.requestsOn(NAME, from)).toEqual(['a get', 'a replace', 'a get']);
    expect(await time.settled(orders(a).compareAndSet(11, 11))).toBe(true);
    expect(stored(world)).toBe('11');
  });

  it('rejects non-integers without a request, and rejects a sum that overflows', async () => {
    const { world, time, a } = new World();
    for (const n of [0.5, Number.NaN, Infinity, 2 ** 53, '1' as unknown as number]) {
      expect(await rejection(orders(a).add(n))).toMatchObject({ code: 'INVALID_ARGUMENT' });
      expect(await outcomeOf(orders(a).compareAndSet(n, 1))).toBe('INVALID_ARGUMENT');
    }
    expect(await outcomeOf(orders(a).add(1, { timeout: 'soon' }))).toBe('INVALID_ARGUMENT');
    expect(() => a.shared.counter('')).toThrow(/name/);
    expect(world.requests).toEqual([]);
    const most = Number.MAX_SAFE_INTEGER;
    expect(await time.settled(orders(a).add(most))).toBe(most);
    const [refused, accepted] = [rejection(orders(a).add(1)), orders(a).add(-1)];
    expect(await time.settled(refused)).toMatchObject({ code: 'INVALID_ARGUMENT' });
    expect(await time.settled(accepted)).toBe(most - 1);
  });

  it('preserves its name annotation, and the labels and annotations that other clients added', async () => {
    const { world, time, a } = new World();
    const counter = a.shared.counter('Orders of 2026');
    await time.settled(counter.add(1));
    const name = must(world.store.peek(world.store.names()[0] ?? '')).metadata.name;
    world.store.editByHand(name, { annotations: { team: 'blue' }, labels: { team: 'blue' } });
    expect(await time.settled(counter.add(1))).toBe(2);
    const { annotations, labels } = must(world.store.peek(name)).metadata;
    expect(annotations).toMatchObject({ team: 'blue', 'leasehold.dev/name': 'Orders of 2026' });
    expect(labels).toEqual({ team: 'blue', 'leasehold.dev/role': 'state' });
  });

  it('continues from a manually edited value', async () => {
    const { world, time, a } = await usedCounter();
    const text = must(world.store.peek(NAME)).metadata.annotations?.['leasehold.dev/state'] ?? '';
    const corrected = text.replace('value=3', 'value=100');
    world.store.editByHand(NAME, { annotations: { 'leasehold.dev/state': corrected } });
    expect(await time.settled(orders(a).add(1))).toBe(101);
  });

  it('rejects a Lease of another kind, and one that cannot be parsed', async () => {
    const { world, time, a } = new World();
    const held = await time.settled(a.acquire('lock'));
    const foreign = { code: 'FOREIGN_LEASE' };
    expect(await time.settled(rejection(a.shared.counter('lock').add(1)))).toMatchObject(foreign);
    expect(await time.settled(rejection(a.shared.counter('lock').get()))).toMatchObject(foreign);
    await time.settled(held.release());
    await time.settled(orders(a).add(1));
    expect(await time.settled(rejection(a.lock(NAME).acquire()))).toMatchObject(foreign);
    const latch = a.shared.latch(NAME, { count: 2 });
    expect(await time.settled(rejection(latch.countDown()))).toMatchObject(foreign);
    for (const text of [
      '',
      'v=1 kind=counter value=x',
      'v=2 kind=counter value=1',
      'v=1 value=1',
    ]) {
      world.store.editByHand(NAME, { annotations: { 'leasehold.dev/state': text } });
      expect(await time.settled(outcomeOf(orders(a).add(1)))).toBe('UNREADABLE_RECORD');
    }
  });
});

describe('a counter write that fails or loses its response', () => {
  for (const fault of [...FAULTS, { kind: 'lose-answer' } as const]) {
    const what = JSON.stringify(fault);
    it(`applies an add exactly once, with or without concurrent writers: ${what}`, async () => {
      for (const others of [0, 1, 5]) {
        const { world, time, a, b } = await usedCounter();
        world.injectOnce(on('a', 'replace', NAME), fault);
        const adding = orders(a).add(10);
        for (let turn = 0; turn < others; turn += 1) {
          await time.advance(15);
          await time.settled(orders(b).add(100));
        }
        const sum = await time.settled(adding, 15_000);
        expect(sum % 100).toBe(13);
        await time.advance(5_000);
        expect(stored(world)).toBe(String(13 + others * 100));
        expect(await time.settled(orders(a).add(1))).toBe(14 + others * 100);
      }
    });

    it(`creates the counter only once: ${what}`, async () => {
      const { world, time, a, b } = new World();
      world.injectOnce(on('a', 'create', NAME), fault);
      const adding = Promise.all([orders(a).add(1), orders(b).add(1)]);
      await time.settled(adding, 15_000);
      await time.advance(5_000);
      expect(stored(world)).toBe('2');
    });
  }

  it('makes compareAndSet() return true if the write was stored, even though its response was lost', async () => {
    const { world, time, a, b } = await usedCounter();
    world.injectOnce(on('a', 'replace', NAME), { kind: 'lose-answer', after: 100 });
    const setting = orders(a).compareAndSet(3, 7);
    await time.advance(50);
    expect(await time.settled(orders(b).add(1))).toBe(8);
    expect(await time.settled(setting)).toBe(true);
  });

  it(
    'applies a delayed add(1) exactly once, even if it is followed by add(-1)',
    { tags: 'long' },
    async () => {
      for (let lands = 50; lands < 110; lands += 0.5) {
        const { world, time, a } = await usedCounter();
        world.injectOnce(on('a', 'replace', NAME), { kind: 'late', after: 50, lands });
        const adding = orders(a).add(1);
        await time.advance(20);
        await time.settled(Promise.all([adding, orders(a).add(-1)]));
        await time.advance(5_000);
        expect(stored(world)).toBe('3');
      }
    },
  );

  it('fails with UNKNOWN_OUTCOME if the counter was deleted meanwhile', async () => {
    const { world, time, a, b } = await usedCounter();
    world.injectOnce(on('a', 'replace', NAME), { kind: 'lose-answer', after: 100 });
    const adding = rejection(orders(a).add(1));
    await time.advance(50);
    world.store.removeByHand(NAME);
    await time.settled(orders(b).add(1));
    expect(await time.settled(adding)).toMatchObject({ code: 'UNKNOWN_OUTCOME' });
    expect(stored(world)).toBe('1');
    expect(await time.settled(orders(a).add(1))).toBe(2);
  });

  it("fails with UNKNOWN_OUTCOME if the Lease's record of applied writes was corrupted meanwhile", async () => {
    const { world, time, a } = await usedCounter();
    world.injectOnce(on('a', 'replace', NAME), { kind: 'lose-answer', after: 100 });
    const adding = rejection(orders(a).add(1));
    await time.advance(50);
    const { annotations = {} } = must(world.store.peek(NAME)).metadata;
    for (const key of Object.keys(annotations).filter((one) => one.startsWith('applied.'))) {
      world.store.editByHand(NAME, { annotations: { [key]: 'seq=x' } });
    }
    expect(await time.settled(adding)).toMatchObject({ code: 'UNKNOWN_OUTCOME' });
    expect(stored(world)).toBe('4');
  });

  it(
    "fails with UNKNOWN_OUTCOME if 64 other writers have pushed the write out of the Lease's record of applied writes",
    { tags: 'long' },
    async () => {
      const { world, time, a } = await usedCounter();
      world.injectOnce(on('a', 'replace', NAME), { kind: 'lose-answer', after: 5_000 });
      const adding = rejection(orders(a).add(1));
      await time.advance(50);
      for (let other = 0; other < 64; other += 1) {
        await time.settled(orders(world.process(`p${other}`)).add(1));
      }
      expect(await time.settled(adding)).toMatchObject({ code: 'UNKNOWN_OUTCOME' });
      expect(stored(world)).toBe('68');
      const keys = Object.keys(must(world.store.peek(NAME)).metadata.annotations ?? {});
      expect(keys.filter((key) => key.startsWith('applied.'))).toHaveLength(64);
    },
  );
});

describe('an interrupted counter add', () => {
  it('adds nothing if it never reached the API server', async () => {
    const { world, time, a } = await usedCounter();
    a.host.cut = true;
    const stuck = orders(a).add(1, { timeout: '1s' });
    const [waiting, aborting] = [orders(a).add(10, { timeout: '500ms' }), new AbortController()];
    const aborted = rejection(orders(a).add(100, { signal: aborting.signal }));
    await time.advance(100);
    aborting.abort(new Error('enough'));
    const unsent = rejection(orders(a).add(1_000, { timeout: 200 }));
    // The first three `add()` calls were batched into one write, which is still in flight. So their outcome is unknown.
    expect(await time.settled(aborted)).toMatchObject({ code: 'UNKNOWN_OUTCOME' });
    expect(await time.settled(unsent)).toMatchObject({ code: 'TIMEOUT' });
    expect(await time.settled(rejection(waiting))).toMatchObject({
      code: 'UNKNOWN_OUTCOME',
      cause: { code: 'TIMEOUT' },
    });
    expect(await time.settled(rejection(stuck))).toMatchObject({ code: 'UNKNOWN_OUTCOME' });
    a.host.cut = false;
    await time.advance(30_000);
    expect(stored(world)).toBe('3');
    expect(await time.settled(orders(a).add(1))).toBe(4);
  });

  it('is not retried together with the other add() calls of its batch', async () => {
    const { time, a } = await usedCounter();
    a.host.cut = true;
    const given = rejection(orders(a).add(10, { timeout: 500 }));
    const goesOn = orders(a).add(1);
    expect(await time.settled(given)).toMatchObject({ code: 'UNKNOWN_OUTCOME' });
    await time.advance(60_000);
    a.host.cut = false;
    expect(await time.settled(goesOn, 15_000)).toBe(4);
  });

  it('never takes effect after a later get() has returned, even if the add failed with UNKNOWN_OUTCOME', async () => {
    const { world, time, a } = await usedCounter();
    // The delays (in ms) make the timed-out write reach the API server before, during or after the following `get()`.
    for (const lands of [100, 101, 102, 103, 104, 105, 110, 5_000]) {
      const before = await time.settled(orders(a).get());
      world.injectOnce(on('a', 'replace', NAME), { kind: 'late', after: 100, lands });
      const given = rejection(orders(a).add(1, { timeout: 50 }));
      expect(await time.settled(given)).toMatchObject({ code: 'UNKNOWN_OUTCOME' });
      const seen = await time.settled(orders(a).get());
      expect(seen - before).toBeLessThanOrEqual(1);
      await time.advance(10_000);
      expect(stored(world)).toBe(String(seen));
    }
  });

  it('adds nothing if it times out while all writes are rejected', async () => {
    const { world, time, a } = await usedCounter();
    const stop = world.injectEach(on('a', 'replace', NAME), { kind: 'refuse', status: 429 });
    const refused = rejection(orders(a).add(1, { timeout: 3_000 }));
    expect(await time.settled(refused)).toMatchObject({ code: 'TIMEOUT' });
    stop();
    await time.advance(10_000);
    expect(stored(world)).toBe('3');
    expect(a.eventsOf('api-trouble')).toHaveLength(1);
  });

  it('sends no request if its signal was already aborted', async () => {
    const { world, a } = new World();
    const options = { signal: AbortSignal.abort() };
    for (const call of [
      () => orders(a).add(1, options),
      () => orders(a).get(options),
      () => orders(a).compareAndSet(1, 2, options),
    ]) {
      expect(await rejection(call())).toMatchObject({ code: 'ABORTED' });
    }
    expect(world.requests).toEqual([]);
  });

  it('completes on close() if its write was already sent, and otherwise fails with CLOSED', async () => {
    const { world, time, a } = await usedCounter();
    world.injectOnce(on('a', 'replace', NAME), { kind: 'slow', there: 50, back: 50 });
    const first = orders(a).add(1);
    await time.advance(10);
    const second = rejection(orders(a).add(1, { timeout: '1m' }));
    const getting = rejection(orders(a).get({ timeout: '1m' }));
    await time.settled(a.close());
    expect(await first).toBe(4);
    expect(await second).toMatchObject({ code: 'CLOSED' });
    expect(await getting).toMatchObject({ code: 'CLOSED' });
    expect(await rejection(orders(a).add(1))).toMatchObject({ code: 'CLOSED' });
    expect(await rejection(orders(a).get())).toMatchObject({ code: 'CLOSED' });
    expect(a.host.timers).toBe(0);
    expect(stored(world)).toBe('4');
  });

  it('fails with UNKNOWN_OUTCOME if the client closes and the response is lost', async () => {
    const { world, time, a } = await usedCounter();
    world.injectOnce(on('a', 'replace', NAME), { kind: 'lose-answer', after: 50 });
    const adding = rejection(orders(a).add(1));
    await time.advance(10);
    await time.settled(a.close());
    expect(await adding).toMatchObject({ code: 'UNKNOWN_OUTCOME' });
  });

  it('fails with FORBIDDEN on a 403, or with UNKNOWN_OUTCOME if an earlier write may have been stored', async () => {
    const { world, time, a } = await usedCounter();
    const stop = world.injectEach(on('a', 'replace', NAME), FORBIDDEN);
    expect(await time.settled(outcomeOf(orders(a).add(1)))).toBe('FORBIDDEN');
    stop();
    world.injectEach(on('a', 'replace', NAME), { kind: 'lose-answer', after: 10 });
    world.injectEach(on('a', 'get', NAME), FORBIDDEN);
    expect(await time.settled(rejection(orders(a).add(1)))).toMatchObject({
      code: 'UNKNOWN_OUTCOME',
      cause: { code: 'FORBIDDEN' },
    });
  });
});

it(
  '150,000 simultaneous additions each get their own value, also if the response is lost',
  { tags: 'long' },
  async () => {
    const { world, time, a } = await usedCounter();
    world.injectOnce(on('a', 'replace', NAME), { kind: 'lose-answer' });
    const counter = orders(a);
    const calls = Array.from({ length: 150_000 }, () => counter.add(1));
    expect(new Set(await time.settled(Promise.all(calls))).size).toBe(150_000);
    expect(stored(world)).toBe('150003');
  },
);
