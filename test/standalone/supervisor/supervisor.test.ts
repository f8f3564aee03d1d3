import { describe, expect, it } from 'vitest';
import { FAULTS, on, rejection, sessionOf, sessionsIn } from '../support/world/helpers.ts';
import { contended, locked } from '../support/world/locked.ts';
import { SupervisedWorld } from '../support/world/supervised.ts';

describe('a supervised process', () => {
  it('registers its session and lock acquisitions with the supervisor, and unregisters each when it ends', async () => {
    const { a, notebook, time, held } = await locked({ world: new SupervisedWorld() });
    expect(notebook.read()).toMatchObject([{ ttl: 15, attempts: [{ lock: 'x' }] }]);
    await time.settled(held.release());
    expect(notebook.read()).toMatchObject([{ attempts: [] }]);
    await time.settled(a.acquire('y'));
    await time.settled(a.close());
    expect(notebook.read()).toEqual([]);
  });
});

describe('a process that dies under a supervisor', () => {
  it('has its locks handed over without waiting for the TTL, and leaves no Leases behind', async () => {
    const { world, time, a, b, held: first } = await locked({ world: new SupervisedWorld() });
    await time.settled(a.acquire('y'));
    const waiting = b.acquire('x');
    await time.advance(50);
    expect(await time.settled(world.die())).toEqual([{ locks: 2, passedOn: 1 }]);
    const next = await time.settled(waiting, 5);
    expect(next.fence).toBeGreaterThan(first.fence);
    expect(world.store.peek('y')).toBeUndefined();
    expect(sessionsIn(world)).toEqual([sessionOf(world, 'b').metadata.name]);
  });

  it('has its lock handed over in one request, because the supervisor uses the cached Lease of the process', async () => {
    const { world, time } = await locked({ world: new SupervisedWorld() });
    await time.advance(1_500);
    const waiting = world.process('b').acquire('x');
    await time.advance(200);
    expect(await time.settled(world.die())).toEqual([{ locks: 1, passedOn: 1 }]);
    await time.settled(waiting, 5);
    const sent = world.requests.filter(({ process }) => process === 'supervisor');
    expect(sent.map(({ verb, name }) => `${verb} ${name === 'x' ? 'lock' : 'session'}`)).toEqual([
      'replace lock',
      'patch session',
      'remove session',
    ]);
  });

  it('has its lock handed over to a waiter that joined just before the death', async () => {
    const { world, time } = await locked({ world: new SupervisedWorld() });
    await time.advance(2_000);
    const waiting = world.process('b').acquire('x');
    await time.advance(50);
    expect(await time.settled(world.die())).toEqual([{ locks: 1, passedOn: 1 }]);
    await time.settled(waiting, 5);
  });

  it('does not affect the new holder if the Lease of the lock was deleted and recreated', async () => {
    const { world, time, a } = await locked({ world: new SupervisedWorld() });
    await time.advance(1_500);
    a.crash();
    world.store.removeByHand('x');
    const next = await time.settled(world.process('b').acquire('x'));
    await time.settled(world.die());
    await time.advance(1_000);
    expect(next.valid).toBe(true);
    expect(world.holders('x')).toHaveLength(1);
  });

  it.each([1, 2, 3])(
    "has its lock released even if the API server's watch cache is %i changes behind",
    async (lag) => {
      const { world, time, waiting } = await contended(50, { world: new SupervisedWorld() });
      world.cacheLag = lag;
      expect(await time.settled(world.die())).toEqual([{ locks: 1, passedOn: 1 }]);
      await time.settled(waiting, 5);
      expect(sessionsIn(world)).toEqual([sessionOf(world, 'b').metadata.name]);
    },
  );

  it('does not affect the next holder of an already released lock, even if the watch cache is stale', async () => {
    const { world, time, held, waiting } = await contended(50, { world: new SupervisedWorld() });
    world.cacheLag = 1;
    void held.release();
    await time.advance(3);
    await time.settled(world.die());
    const next = await time.settled(waiting, 5);
    await time.advance(1_000);
    expect(next.valid).toBe(true);
    expect(world.holders('x')).toHaveLength(1);
  });

  it('is removed from the queue without affecting the holder', async () => {
    const { world, time, b } = new SupervisedWorld();
    const held = await time.settled(b.acquire('x'));
    void world.a.acquire('x');
    await time.advance(50);
    expect(world.queue('x')).toHaveLength(1);
    await time.settled(world.die());
    expect(world.queue('x')).toEqual([]);
    expect(held.valid).toBe(true);
    expect(world.holders('x')).toHaveLength(1);
  });

  it.each(FAULTS)(
    'has its session revoked even if a supervisor request fails with %o',
    async (fault) => {
      for (const verb of ['patch', 'get', 'replace'] as const) {
        const { world, time, waiting } = await contended(50, { world: new SupervisedWorld() });
        world.injectOnce(on('supervisor', verb), fault);
        await time.settled(world.die());
        await time.settled(waiting, 100);
        // The supervisor normally deletes the session. But the waiter may remove the dead holder first. The supervisor
        // then does not find the holder's entry, so it revokes the session without deleting it.
        const left = sessionsIn(world).filter((name) => name.startsWith('a-'));
        for (const name of left) expect(world.store.peek(name)?.spec?.holderIdentity).toBe('');
      }
    },
  );

  it('has its session deleted, and a delayed renewal does not recreate the session', async () => {
    const { world, time } = await locked({ world: new SupervisedWorld() });
    world.injectOnce(on('a', 'replace'), { kind: 'slow', there: 2_000, back: 1 });
    await time.runUntil(
      () => world.requests.some(on('a', 'replace')),
      10_000,
      'a renewal is on its way',
    );
    await time.settled(world.die());
    await time.advance(5_000);
    expect(world.requests.find(on('a', 'replace'))?.result?.kind).toBe('refused');
    expect(world.store.names()).toEqual([]);
  });

  it('has its lock released, even if the process dies during the CREATE request for that lock', async () => {
    const { world, time, a } = new SupervisedWorld();
    await time.settled(a.acquire('y'));
    world.injectOnce(on('a', 'create', 'x'), { kind: 'slow', there: 30, back: 1 });
    void a.acquire('x');
    await time.advance(1);
    expect(await time.settled(world.die())).toEqual([{ locks: 2, passedOn: 0 }]);
    expect(world.store.names()).toEqual([]);
  });

  it.each(['create', 'patch'] as const)(
    'has its session revoked but not deleted, so that a delayed %s request cannot block the lock for a TTL',
    async (verb) => {
      const { world, time, a, b, c } = new SupervisedWorld();
      await time.settled(a.acquire('y'));
      const held = verb === 'patch' ? await time.settled(b.acquire('x')) : undefined;
      world.injectOnce(on('a', verb, 'x'), { kind: 'slow', there: 5_000, back: 1 });
      void a.acquire('x');
      await time.runUntil(() => world.requests.some(on('a', verb, 'x')), 1_000, 'on its way');
      await time.settled(world.die());
      await time.advance(5_000);
      // The delayed request has added an entry for the dead process to the lock's Lease. That entry stays until a
      // waiter removes it.
      expect([...world.holders('x'), ...world.queue('x')].some((id) => id.endsWith('-2'))).toBe(
        true,
      );
      expect(sessionOf(world, 'a').spec?.holderIdentity).toBe('');
      await time.settled(held?.release() ?? Promise.resolve());
      await time.settled(c.acquire('x'), 3_000);
    },
  );

  it.each([true, false])(
    'has its lock freed even if its session was deleted (recreated: %s)',
    async (isRecreated) => {
      const { world, time } = await locked({ world: new SupervisedWorld() });
      const session = sessionOf(world, 'a');
      world.store.removeByHand(session.metadata.name);
      const { uid: _, resourceVersion: __, ...metadata } = session.metadata;
      if (isRecreated) world.store.create({ ...session, metadata });
      expect(await time.settled(world.die())).toEqual([{ locks: 1, passedOn: 0 }]);
      expect(world.store.peek('x')).toBeUndefined();
      expect(world.store.peek(session.metadata.name)?.spec?.holderIdentity).toBe(
        isRecreated ? 'a' : undefined,
      );
    },
  );

  it('loses its lock by TTL expiry if the supervisor cannot reach the API server', async () => {
    const { world, time, waiting } = await contended(50, { world: new SupervisedWorld() });
    const stop = world.injectEach(on('supervisor'), { kind: 'unsent' });
    const dying = rejection(world.die());
    await time.advance(5_000);
    world.giveUp.abort();
    expect(await time.settled(dying, 100)).toMatchObject({ code: 'API_UNREACHABLE' });
    stop();
    await time.settled(waiting, 20_000);
  });
});
