import { describe, expect, it } from 'vitest';
import { HOLDER_PREFIX, QUEUE_PREFIX } from '../../../src/protocol/record.ts';
import { FORBIDDEN, must, on, rejection, sessionOf, sleep } from '../support/world/helpers.ts';
import { contended, locked } from '../support/world/locked.ts';
import { World } from '../support/world/world.ts';

const LOCK = { labels: { 'leasehold.dev/role': 'lock' } };

describe('a full queue', { tags: 'long' }, () => {
  it('keeps at most 64 entries, and still serves every process', async () => {
    const { world, time } = new World();
    const processes = Array.from({ length: 71 }, (_, index) => world.process(`p${index}`));
    const first = await time.settled((processes[0] ?? world.process('p')).acquire('x'));
    let most = 0;
    let served = 0;
    time.afterStep(() => (most = Math.max(most, world.queue('x').length)));
    const works = processes.slice(1).map(async (process) => {
      const held = await process.acquire('x');
      served += 1;
      await held.release();
    });
    await time.advance(10_000);
    // The queue may briefly exceed 64 entries, because concurrent processes join before they see that the queue is
    // full. By now, the extra processes have left.
    expect(world.queue('x').length).toBeLessThanOrEqual(64);
    expect(most).toBeLessThanOrEqual(70);
    await time.settled(first.release());
    await time.settled(Promise.all(works), 120_000);
    expect(served).toBe(70);
    expect(processes.flatMap((process) => process.eventsOf('queue-full')).length).toBeGreaterThan(
      0,
    );
    await world.closeAll(...processes);
  });

  it("does not remove a holder when that process's earlier PATCH to leave the queue arrives late", async () => {
    const { world, time, held: first } = await locked();
    let leaver = '';
    world.inject(({ process, verb, body }) => {
      const leaves = verb === 'patch' && JSON.stringify(body).includes(':null');
      if (!leaves || leaver !== '') return undefined;
      leaver = process;
      return { kind: 'late', after: 20, lands: 30_000 };
    });
    const works = Array.from({ length: 70 }, async (_, index) => {
      const process = world.process(`p${index}`);
      const held = await process.acquire('x');
      if (process.name === leaver) await sleep(world, 10_000);
      expect(held.valid).toBe(true);
      await held.release();
    });
    // Give the processes that left the full queue time to retry.
    await time.advance(25_000);
    await time.settled(first.release());
    await time.settled(Promise.all(works), 60_000);
  });
});

describe('a lock whose Lease is malformed or belongs to another program', () => {
  it('stays blocked if a holder annotation cannot be parsed', async () => {
    for (const way of ['acquire', 'tryAcquire'] as const) {
      const { world, time, a } = new World();
      const annotations = { [`${HOLDER_PREFIX}0a-1`]: 'garbage' };
      world.store.create({ metadata: { name: 'x', ...LOCK, annotations } }, { manager: 'kubectl' });
      const error = await time.settled(rejection(a[way]('x')));
      expect(error).toMatchObject({ code: 'UNREADABLE_RECORD' });
      expect(world.holders('x')).toEqual(['0a-1']);
      world.store.editByHand('x', { annotations: { [`${HOLDER_PREFIX}0a-1`]: null } });
      await time.advance(5);
      expect((await time.settled(a.acquire('x'), 1_000)).valid).toBe(true);
    }
  });

  it('is left unchanged if the Lease belongs to another program', async () => {
    for (const way of ['acquire', 'tryAcquire'] as const) {
      const { world, time, a } = new World();
      const lease = { metadata: { name: 'x' }, spec: { holderIdentity: 'controller' } };
      world.store.create(lease, { manager: 'controller' });
      const before = must(world.store.peek('x'));
      const error = await time.settled(rejection(a[way]('x')));
      expect(error).toMatchObject({ code: 'FOREIGN_LEASE' });
      expect(world.store.peek('x')).toEqual(before);
    }
  });

  it('can still be released after an unparsable holder annotation was added', async () => {
    const { world, time, held } = await locked();
    world.store.editByHand('x', { annotations: { [`${HOLDER_PREFIX}0a-1`]: 'garbage' } });
    await time.settled(held.release(), 1_000);
    expect(world.holders('x')).toEqual(['0a-1']);
  });

  it('is not blocked by a waiter annotation that cannot be parsed', async () => {
    const { world, time, held, waiting } = await contended(100);
    world.store.editByHand('x', { annotations: { [`${QUEUE_PREFIX}0a-1`]: 'garbage' } });
    await time.settled(held.release());
    await time.settled(waiting, 1_000);
  });

  it('makes callers wait for a holder entry with a newer format version, and never removes that entry', async () => {
    const { world, time, a } = new World();
    const text = 'v=2 session=new-1 uid=u permits=3';
    const annotations = { [`${HOLDER_PREFIX}0a-1`]: text };
    world.store.create({ metadata: { name: 'x', ...LOCK, annotations } }, { manager: 'newer' });
    const error = rejection(a.acquire('x', { timeout: '9m' }));
    expect(await time.settled(error)).toMatchObject({ code: 'TIMEOUT' });
    expect(await time.settled(a.tryAcquire('x'))).toBeUndefined();
    expect(world.store.peek('x')?.metadata.annotations).toMatchObject(annotations);
  });

  it('does not revoke an unrelated Lease that a forged holder entry names as a session', async () => {
    const { world, time, b } = new World();
    world.store.create(
      { metadata: { name: 'victim' }, spec: { holderIdentity: 'me' } },
      { manager: 'me' },
    );
    const { uid } = must(world.store.peek('victim')).metadata;
    const text = `v=1 session=victim uid=${String(uid)} ttl=2 mode=exclusive`;
    const annotations = { [`${HOLDER_PREFIX}0a-1`]: text };
    world.store.create({ metadata: { name: 'x', ...LOCK, annotations } }, { manager: 'forger' });
    await time.settled(rejection(b.acquire('x', { timeout: '60s' })));
    expect(world.store.peek('victim')?.spec?.holderIdentity).toBe('me');
    expect(world.requests.length).toBeLessThan(200);
  });
});

describe('lock names', () => {
  it('that are not DNS subdomains are stored in an annotation', async () => {
    const { world, time, a } = new World();
    const held = await time.settled(a.acquire('Rechnungen / 2026'));
    expect(held.name).toBe('Rechnungen / 2026');
    const lease = world.store.names().find((name) => name.startsWith('rechnungen-2026-')) ?? '';
    expect(world.store.peek(lease)?.metadata.annotations).toMatchObject({
      'leasehold.dev/name': 'Rechnungen / 2026',
    });
    expect(world.store.peek(lease)?.spec).toMatchObject({
      holderIdentity: sessionOf(world, 'a').metadata.name,
      leaseDurationSeconds: 2_147_483_647,
    });
  });
});

describe('a watch', () => {
  for (const watchList of [true, false]) {
    const server = watchList ? 'with' : 'without';
    it(`that breaks or stalls does not block a waiter (server ${server} WatchList)`, async () => {
      const { world, a, b } = new World({ watchList });
      for (const trouble of ['cut', 'silence'] as const) {
        const held = await world.time.settled(a.acquire('x'));
        const waiting = b.acquire('x');
        await world.time.advance(5_000);
        for (const watch of b.requests.watches) watch[trouble]();
        if (trouble === 'cut') await world.time.advance(1_000);
        await world.time.settled(held.release());
        const next = await world.time.settled(waiting, trouble === 'cut' ? 1_000 : 13_000);
        await world.time.settled(next.release());
      }
    });
  }

  it('is restarted if its resourceVersion has been compacted', async () => {
    const { world, a, b } = new World({ watchList: false });
    const held = await world.time.settled(a.acquire('x'));
    world.compactedBefore = Number.POSITIVE_INFINITY;
    const waiting = b.acquire('x');
    await world.time.advance(1_000);
    world.compactedBefore = 0;
    await world.time.advance(6_000);
    await world.time.settled(held.release());
    await world.time.settled(waiting, 1_000);
  });

  it('that is forbidden makes the call fail instead of waiting forever', async () => {
    const { world, time, b } = await locked();
    world.injectEach(on('b', 'watch', 'x'), FORBIDDEN);
    const error = await time.settled(rejection(b.acquire('x')), 10_000);
    expect(error).toMatchObject({ code: 'FORBIDDEN' });
  });
});
