import { describe, expect, it } from 'vitest';
import { parseState } from '../../../src/protocol/state.ts';
import type { Counter } from '../../../src/primitives/state/counter.ts';
import type { VirtualProcess } from '../sim/world/process.ts';
import { FAULTS, FORBIDDEN, endOf, must, on, rejection } from './world/helpers.ts';
import { World } from './world/world.ts';

const NAME = 'orders';
const orders = (process: VirtualProcess): Counter => process.shared.counter(NAME);

function stored(world: World): string | undefined {
  const lease = world.store.peek(NAME);
  return lease && parseState(lease).fields.get('value');
}

/** A counter that one process has used and another knows of. */
async function begun() {
  const { world, time, a, b } = new World();
  for (const process of [a, b, a]) await time.settled(orders(process).add(1));
  // Changes nothing, and tells it that nobody else writes now.
  await time.settled(orders(a).add(0));
  return { world, time, a, b };
}

describe('a counter', () => {
  it('begins with 0, costs a GET, a CREATE and a PUT to begin and a PUT for each add after that', async () => {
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
    // No session, as nobody has to live for it.
    expect(world.store.names()).toEqual([NAME]);
  });

  it('costs a refused PUT and a GET more when another has written since, and outlives all', async () => {
    const { world, time, a, b } = await begun();
    const from = world.requests.length;
    expect(await time.settled(orders(b).add(5))).toBe(8);
    expect(world.requestsOn(NAME, from)).toEqual(['b replace', 'b get', 'b replace']);
    await time.settled(Promise.all([a.close(), b.close()]));
    expect(await time.settled(orders(world.process('c')).get())).toBe(8);
  });

  it('costs a GET more while others write in turns with it, and no more than a PUT afterwards', async () => {
    const { world, time, a, b } = await begun();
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
      // It finds that nobody else has written.
      'a get',
      'a replace',
      'a replace',
    ]);
  });

  it('writes what is added while a write is on its way at once, and tells each its own sum', async () => {
    const { world, time, a } = await begun();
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

  it('is set only when it is what is expected', async () => {
    const { world, time, a, b } = await begun();
    expect(await time.settled(orders(b).compareAndSet(2, 9))).toBe(false);
    expect(await time.settled(orders(b).compareAndSet(3, 10))).toBe(true);
    const from = world.requests.length;
    // What this process knows is old: it looks before it says no.
    expect(await time.settled(orders(a).compareAndSet(10, 11))).toBe(true);
    expect(await time.settled(orders(a).compareAndSet(10, 12))).toBe(false);
    expect(world.requestsOn(NAME, from)).toEqual(['a get', 'a replace', 'a get']);
    expect(await time.settled(orders(a).compareAndSet(11, 11))).toBe(true);
    expect(stored(world)).toBe('11');
  });

  it('refuses what is no whole number before it sends anything, and what is too much', async () => {
    const { world, time, a } = new World();
    for (const n of [0.5, Number.NaN, Infinity, 2 ** 53, '1' as unknown as number]) {
      expect(await rejection(orders(a).add(n))).toMatchObject({ code: 'INVALID_ARGUMENT' });
      expect(await endOf(orders(a).compareAndSet(n, 1))).toBe('INVALID_ARGUMENT');
    }
    expect(await endOf(orders(a).add(1, { timeout: 'soon' }))).toBe('INVALID_ARGUMENT');
    expect(() => a.shared.counter('')).toThrow(/name/);
    expect(world.requests).toEqual([]);
    const most = Number.MAX_SAFE_INTEGER;
    expect(await time.settled(orders(a).add(most))).toBe(most);
    const [refused, accepted] = [rejection(orders(a).add(1)), orders(a).add(-1)];
    expect(await time.settled(refused)).toMatchObject({ code: 'INVALID_ARGUMENT' });
    expect(await time.settled(accepted)).toBe(most - 1);
  });

  it('keeps what others have put on its Lease, and its name', async () => {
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

  it('is corrected by hand', async () => {
    const { world, time, a } = await begun();
    const text = must(world.store.peek(NAME)).metadata.annotations?.['leasehold.dev/state'] ?? '';
    const corrected = text.replace('value=3', 'value=100');
    world.store.editByHand(NAME, { annotations: { 'leasehold.dev/state': corrected } });
    expect(await time.settled(orders(a).add(1))).toBe(101);
  });

  it('is not what another kind of Lease is, and not one that cannot be read', async () => {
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
      expect(await time.settled(endOf(orders(a).add(1)))).toBe('UNREADABLE_RECORD');
    }
  });
});

describe('an answer that is lost', () => {
  for (const fault of [...FAULTS, { kind: 'lose-answer' } as const]) {
    const what = JSON.stringify(fault);
    it(`of an add: counted once, with others in between or without: ${what}`, async () => {
      for (const others of [0, 1, 5]) {
        const { world, time, a, b } = await begun();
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

    it(`of the CREATE: begins once: ${what}`, async () => {
      const { world, time, a, b } = new World();
      world.injectOnce(on('a', 'create', NAME), fault);
      const adding = Promise.all([orders(a).add(1), orders(b).add(1)]);
      await time.settled(adding, 15_000);
      await time.advance(5_000);
      expect(stored(world)).toBe('2');
    });
  }

  it('of a set: not said to have failed when it was done', async () => {
    const { world, time, a, b } = await begun();
    world.injectOnce(on('a', 'replace', NAME), { kind: 'lose-answer', after: 100 });
    const setting = orders(a).compareAndSet(3, 7);
    await time.advance(50);
    expect(await time.settled(orders(b).add(1))).toBe(8);
    expect(await time.settled(setting)).toBe(true);
  });

  it('though the next add takes it back, whenever the late write lands', async () => {
    for (let lands = 50; lands < 110; lands += 0.5) {
      const { world, time, a } = await begun();
      world.injectOnce(on('a', 'replace', NAME), { kind: 'late', after: 50, lands });
      const adding = orders(a).add(1);
      await time.advance(20);
      await time.settled(Promise.all([adding, orders(a).add(-1)]));
      await time.advance(5_000);
      expect(stored(world)).toBe('3');
    }
  });

  it('and the counter deleted meanwhile: nobody can tell', async () => {
    const { world, time, a, b } = await begun();
    world.injectOnce(on('a', 'replace', NAME), { kind: 'lose-answer', after: 100 });
    const adding = rejection(orders(a).add(1));
    await time.advance(50);
    world.store.removeByHand(NAME);
    await time.settled(orders(b).add(1));
    expect(await time.settled(adding)).toMatchObject({ code: 'UNKNOWN_OUTCOME' });
    expect(stored(world)).toBe('1');
    expect(await time.settled(orders(a).add(1))).toBe(2);
  });

  it('and what the record says of writers garbled by hand: nobody can tell', async () => {
    const { world, time, a } = await begun();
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

  it('and so many others in between that it is forgotten: nobody can tell', async () => {
    const { world, time, a } = await begun();
    world.injectOnce(on('a', 'replace', NAME), { kind: 'lose-answer', after: 5_000 });
    const adding = rejection(orders(a).add(1));
    await time.advance(50);
    for (let other = 0; other < 64; other += 1) {
      await time.settled(orders(world.process(`p${String(other)}`)).add(1));
    }
    expect(await time.settled(adding)).toMatchObject({ code: 'UNKNOWN_OUTCOME' });
    expect(stored(world)).toBe('68');
    const keys = Object.keys(must(world.store.peek(NAME)).metadata.annotations ?? {});
    expect(keys.filter((key) => key.startsWith('applied.'))).toHaveLength(64);
  });
});

describe('an add that is given up', () => {
  it('before it is sent adds nothing', async () => {
    const { world, time, a } = await begun();
    a.host.cut = true;
    const stuck = orders(a).add(1, { timeout: '1s' });
    const [waiting, aborting] = [orders(a).add(10, { timeout: '500ms' }), new AbortController()];
    const aborted = rejection(orders(a).add(100, { signal: aborting.signal }));
    await time.advance(100);
    aborting.abort(new Error('enough'));
    const unsent = rejection(orders(a).add(1_000, { timeout: 200 }));
    // They are in one batch, whose write is on its way.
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

  it('is not sent again with those that go on', async () => {
    const { time, a } = await begun();
    a.host.cut = true;
    const given = rejection(orders(a).add(10, { timeout: 500 }));
    const goesOn = orders(a).add(1);
    expect(await time.settled(given)).toMatchObject({ code: 'UNKNOWN_OUTCOME' });
    await time.advance(60_000);
    a.host.cut = false;
    expect(await time.settled(goesOn, 15_000)).toBe(4);
  });

  it('in doubt is not done after somebody has looked', async () => {
    const { world, time, a } = await begun();
    // Of the same moment as the look, before and after it.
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

  it('while all writes are refused adds nothing', async () => {
    const { world, time, a } = await begun();
    const stop = world.injectEach(on('a', 'replace', NAME), { kind: 'refuse', status: 429 });
    const refused = rejection(orders(a).add(1, { timeout: 3_000 }));
    expect(await time.settled(refused)).toMatchObject({ code: 'TIMEOUT' });
    stop();
    await time.advance(10_000);
    expect(stored(world)).toBe('3');
    expect(a.eventsOf('api-trouble')).toHaveLength(1);
  });

  it('by an abort that came before, sends nothing', async () => {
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

  it('by closing, with a write on its way and others that wait, leaves no timer', async () => {
    const { world, time, a } = await begun();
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

  it('by closing, with an answer that is lost: may have been counted', async () => {
    const { world, time, a } = await begun();
    world.injectOnce(on('a', 'replace', NAME), { kind: 'lose-answer', after: 50 });
    const adding = rejection(orders(a).add(1));
    await time.advance(10);
    await time.settled(a.close());
    expect(await adding).toMatchObject({ code: 'UNKNOWN_OUTCOME' });
  });

  it('by a refusal for good, says so', async () => {
    const { world, time, a } = await begun();
    const stop = world.injectEach(on('a', 'replace', NAME), FORBIDDEN);
    expect(await time.settled(endOf(orders(a).add(1)))).toBe('FORBIDDEN');
    stop();
    world.injectEach(on('a', 'replace', NAME), { kind: 'lose-answer', after: 10 });
    world.injectEach(on('a', 'get', NAME), FORBIDDEN);
    expect(await time.settled(rejection(orders(a).add(1)))).toMatchObject({
      code: 'UNKNOWN_OUTCOME',
      cause: { code: 'FORBIDDEN' },
    });
  });
});
