import { describe, expect, it } from 'vitest';
import { candidate, candidateOf } from '../support/world/candidates.ts';
import { FAULTS, must, on } from '../support/world/helpers.ts';
import { SupervisedWorld } from '../support/world/supervised.ts';

describe('a supervised leader', () => {
  it('keeps its term registered with the supervisor until the term ends', async () => {
    const { a, notebook, time } = new SupervisedWorld();
    const term = await time.settled(candidateOf(a).lead());
    expect([...notebook.terms.values()]).toMatchObject([
      { election: 'controller', identity: 'a_1' },
    ]);
    await time.settled(term.resign());
    expect(notebook.terms.size).toBe(0);
  });

  it('does not register a term with the supervisor if another candidate wins', async () => {
    const { world, time } = new SupervisedWorld();
    const b = candidate(world, 'b');
    const [first, second] = [candidateOf(world.a).lead(), b.lead()];
    const winner = await time.settled(Promise.race([first, second]));
    expect(world.notebook.terms.size).toBe(winner.identity === 'a_1' ? 1 : 0);
    await time.settled(winner.resign());
    await time.settled(winner.identity === 'a_1' ? second : first);
    expect(world.notebook.terms.size).toBe(winner.identity === 'a_1' ? 0 : 1);
  });

  it.each([0, 1])(
    "is replaced at once when it dies, even if the API server's watch cache is %i changes behind",
    async (lag) => {
      const { world, time } = new SupervisedWorld();
      const first = await time.settled(candidateOf(world.a).lead());
      const waiting = candidate(world, 'b').lead();
      await time.advance(1_000);
      world.cacheLag = lag;
      expect(await time.settled(world.dieLeading())).toEqual([true]);
      const next = await time.settled(waiting, 10);
      expect(next.fence).toBeGreaterThan(first.fence);
    },
  );

  it('has its Lease released, even if the leader dies during the CREATE request', async () => {
    const { world, time } = new SupervisedWorld();
    world.injectEach(on('a', 'create'), { kind: 'late', after: 1_000, lands: 60 });
    void candidateOf(world.a).lead();
    await time.advance(20);
    expect(world.store.peek('controller')).toBeUndefined();
    expect(await time.settled(world.dieLeading(), 500)).toEqual([true]);
    expect(must(world.store.peek('controller')).spec?.holderIdentity).toBe('');
  });

  it('is replaced at once after its death, even if a retry of its CREATE request got a conflict', async () => {
    const { world, time } = new SupervisedWorld();
    let creates = 0;
    world.inject(({ process, verb }) => {
      if (process !== 'a' || verb !== 'create') return;
      creates += 1;
      // The first CREATE is stored while the second is in flight.
      if (creates === 1) return { kind: 'late', after: 1_000, lands: 1_200 };
      return { kind: 'slow', there: 500, back: 500 };
    });
    const first = await time.settled(candidateOf(world.a).lead(), 10_000);
    expect(creates).toBe(2);
    const waiting = candidate(world, 'b').lead();
    await time.advance(1_000);
    expect(await time.settled(world.dieLeading())).toEqual([true]);
    const next = await time.settled(waiting, 10);
    expect(next.fence).toBeGreaterThan(first.fence);
  });

  it('after its death, the supervisor does not release a later term with the same identity', async () => {
    const { world, time } = new SupervisedWorld();
    await time.settled(candidateOf(world.a).lead());
    const lease = must(world.store.peek('controller'));
    const acquireTime = '2026-11-21T10:00:00.000000Z';
    world.store.replace({ ...lease, spec: { ...lease.spec, acquireTime } });
    expect(await time.settled(world.dieLeading(), 500)).toEqual([false]);
    expect(must(world.store.peek('controller')).spec).toMatchObject({
      holderIdentity: 'a_1',
      acquireTime,
    });
  });

  it.each(FAULTS)(
    'is replaced after its death, even if a supervisor request fails with %o',
    async (fault) => {
      for (const verb of ['get', 'replace'] as const) {
        const { world, time } = new SupervisedWorld();
        world.notebook.hasRoom = verb !== 'get';
        await time.settled(candidateOf(world.a).lead());
        const waiting = candidate(world, 'b').lead();
        await time.advance(1_000);
        world.injectOnce(on('supervisor', verb), fault);
        await time.settled(world.dieLeading(), 5_000);
        await time.settled(waiting, 10);
      }
    },
  );
});
