import { describe, expect, it } from 'vitest';
import type { Barrier } from '../../../src/primitives/state/barrier.ts';
import type { VirtualProcess } from '../sim/world/process.ts';
import {
  FAULTS,
  FORBIDDEN,
  TTL,
  outcomeOf,
  on,
  rejection,
  sessionOf,
} from '../support/world/helpers.ts';
import { SupervisedWorld } from '../support/world/supervised.ts';
import { World } from '../support/world/world.ts';

const NAME = 'phase';
const phase = (process: VirtualProcess, parties = 3): Barrier =>
  process.shared.barrier(NAME, { parties });

function arrived(world: World): number {
  const annotations = world.store.peek(NAME)?.metadata.annotations ?? {};
  return Object.keys(annotations).filter((key) => key.startsWith('party.')).length;
}

/**
 * Waits for these `arrive()` calls. Returns `done` for each call that passed the barrier, and the error code for each
 * that failed.
 */
function outcomes(arriving: readonly Promise<void>[]): Promise<string[]> {
  return Promise.all(arriving.map(outcomeOf));
}

describe('a barrier', () => {
  it('lets no party pass until all have arrived, each time the barrier is reused', async () => {
    const { world, time, a, b, c } = new World();
    const processes = [a, b, c];
    const reached = [0, 0, 0];
    const work = processes.map(async (process, index) => {
      for (let generation = 1; generation <= 5; generation += 1) {
        await new Promise<void>((resolve) => time.schedule(world.random() * 5_000, resolve));
        reached[index] = generation;
        await phase(process).arrive();
        expect(Math.min(...reached)).toBeGreaterThanOrEqual(generation);
      }
    });
    await time.settled(Promise.all(work));
    expect(arrived(world)).toBe(0);
    await time.settled(Promise.all(processes.map((process) => process.close())));
    expect(world.store.names()).toEqual([NAME]);
    expect(processes.map(({ host }) => host.timers)).toEqual([0, 0, 0]);
    expect(processes.map(({ requests }) => requests.watches.size)).toEqual([0, 0, 0]);
  });

  it('after the first round, costs each party one PUT and one watch, and no requests while waiting', async () => {
    const { world, time, a, b } = new World();
    const first = phase(a, 2).arrive();
    await time.advance(900);
    expect(world.requestsOn(NAME)).toEqual(['a get', 'a create', 'a replace', 'a watch']);
    await time.settled(Promise.all([first, phase(b, 2).arrive()]));
    const from = world.requests.length;
    const second = phase(b, 2).arrive();
    await time.advance(900);
    const third = phase(a, 2).arrive();
    await time.settled(Promise.all([second, third]));
    expect(world.requestsOn(NAME, from)).toEqual([
      'b replace',
      'b watch',
      // Process `a` has cached the Lease from before `b` arrived, so its first PUT fails with a conflict.
      'a replace',
      'a get',
      'a replace',
      'a watch',
    ]);
  });

  it('counts each call as a party, even within one process', async () => {
    const { time, a } = new World();
    const calls = [phase(a).arrive(), phase(a).arrive(), phase(a).arrive()];
    await time.settled(Promise.all(calls));
  });

  it('breaks for all parties when one times out, and stays broken until reset', async () => {
    const { time, a, b, c } = new World();
    const waiting = phase(a).arrive();
    const impatient = phase(b).arrive({ timeout: '3s' });
    expect(await time.settled(outcomes([waiting, impatient]), 3_200)).toEqual([
      'BROKEN',
      'TIMEOUT',
    ]);
    expect(await time.settled(outcomes([phase(c).arrive()]))).toEqual(['BROKEN']);
    await time.settled(phase(c).reset());
    const all = [a, b, c].map((process) => phase(process).arrive());
    expect(await time.settled(outcomes(all))).toEqual(['done', 'done', 'done']);
  });

  it('breaks when a party aborts, when a client closes, and on reset', async () => {
    const { time, a, b, c } = new World();
    const aborting = new AbortController();
    const aborted = [phase(a).arrive(), phase(b).arrive({ signal: aborting.signal })];
    await time.advance(500);
    aborting.abort();
    expect(await time.settled(outcomes(aborted), 100)).toEqual(['BROKEN', 'ABORTED']);
    await time.settled(phase(a).reset());
    const closing = [phase(a).arrive(), phase(b).arrive()];
    await time.advance(500);
    await time.settled(b.close(), 100);
    expect(await time.settled(outcomes(closing), 100)).toEqual(['BROKEN', 'CLOSED']);
    await time.settled(phase(a).reset());
    const reset = [phase(a).arrive()];
    await time.advance(500);
    await time.settled(phase(c).reset());
    expect(await time.settled(outcomes(reset), 100)).toEqual(['BROKEN']);
    expect(b.host.timers).toBe(0);
  });

  it('fails the surviving parties with BROKEN when one or more waiting parties crash', async () => {
    for (const dead of [['b'], ['b', 'c'], ['a', 'c', 'd']]) {
      const { world, time } = new World();
      const processes = ['a', 'b', 'c', 'd'].map((name) => world.process(name));
      const arriving = processes.map((process) => phase(process, 5).arrive());
      await time.advance(3_000);
      expect(arrived(world)).toBe(4);
      const living = arriving.filter((_, index) => !dead.includes(processes[index]?.name ?? ''));
      for (const process of processes) if (dead.includes(process.name)) process.crash();
      const fate = await time.settled(outcomes(living), 2 * TTL);
      expect(new Set(fate)).toEqual(new Set(['BROKEN']));
    }
  });

  it('breaks immediately when the session of a party is revoked', async () => {
    const { world, time, a, b } = new World();
    const waiting = outcomes([phase(a).arrive()]);
    const other = outcomes([phase(b).arrive()]);
    await time.advance(3_000);
    world.store.editByHand(sessionOf(world, 'b').metadata.name, {}, { holderIdentity: '' });
    expect(await time.settled(waiting, 200)).toEqual(['BROKEN']);
    // The party with the revoked session fails too. The error is BROKEN if the party first notices the broken barrier,
    // and LOST if it first notices the lost session.
    expect(['BROKEN', 'LOST']).toContain((await time.settled(other, TTL))[0]);
  });

  it('given that all earlier parties have crashed, breaks when the last party arrives', async () => {
    for (const waits of [2_000, 20_000, 60_000]) {
      const { world, time, a, b, c } = new World();
      void phase(a).arrive();
      void phase(b).arrive();
      await time.advance(500);
      a.crash();
      b.crash();
      await time.advance(TTL + waits);
      const fate = await time.settled(outcomes([phase(c).arrive()]), TTL + 2_000);
      expect(fate).toEqual(['BROKEN']);
      await time.settled(phase(c).reset());
      const all = [c, world.process('d'), world.process('e')].map((one) => phase(one).arrive());
      expect(await time.settled(outcomes(all), 1_000)).toEqual(['done', 'done', 'done']);
    }
  });

  it('given that a supervisor reported an earlier party as dead, breaks when the last party arrives', async () => {
    const { world, time } = new SupervisedWorld();
    void phase(world.a, 2).arrive();
    await time.advance(500);
    await time.settled(world.die());
    const last = outcomes([phase(world.process('b'), 2).arrive()]);
    expect(await time.settled(last, 200)).toEqual(['BROKEN']);
  });

  it("given that an earlier party's session was revoked, breaks when the last party arrives", async () => {
    const { world, time, a, b } = new World();
    void phase(a, 2).arrive();
    await time.advance(500);
    a.crash();
    world.store.editByHand(sessionOf(world, 'a').metadata.name, {}, { holderIdentity: '' });
    expect(await time.settled(outcomes([phase(b, 2).arrive()]), 200)).toEqual(['BROKEN']);
  });

  it("lets the last party pass within half a TTL even if the API server's clock has jumped ahead", async () => {
    const { world, time, a, b } = new World();
    const first = phase(a, 2).arrive();
    await time.advance(5_000);
    for (const server of world.controlPlane.servers) server.skew = 10 * TTL;
    const both = outcomes([first, phase(b, 2).arrive()]);
    expect(await time.settled(both, TTL / 2)).toEqual(['done', 'done']);
  });

  it('does not break if a party crashes after all have arrived', async () => {
    const { time, a, b } = new World();
    const first = outcomes([phase(a, 2).arrive()]);
    await time.advance(3_000);
    a.host.pause();
    await time.settled(phase(b, 2).arrive());
    b.crash();
    await time.advance(5 * TTL);
    a.host.resume();
    expect(await time.settled(first, 100)).toEqual(['done']);
  });

  it('gives a paused party the result of the round that the party joined, even after later rounds', async () => {
    for (const isBroken of [false, true]) {
      const { time, a, b, c, d } = new World();
      await time.settled(Promise.all([a, b, c].map((one) => phase(one).arrive())));
      const sleeping = outcomes([phase(a).arrive()]);
      await time.advance(500);
      a.host.pause();
      if (isBroken) {
        expect(await time.settled(outcomes([phase(b).arrive({ timeout: 100 })]))).toEqual([
          'TIMEOUT',
        ]);
      } else {
        await time.settled(Promise.all([b, c].map((one) => phase(one).arrive())));
        // All parties have arrived in the round of `a`, so that round is complete. Now let an arrival time out, which
        // breaks the next round.
        await time.settled(outcomes([phase(b).arrive({ timeout: 100 })]));
      }
      await time.settled(phase(b).reset());
      await time.settled(Promise.all([b, c, d].map((one) => phase(one).arrive())));
      a.host.resume();
      expect(await time.settled(sleeping, 1_000)).toEqual([isBroken ? 'BROKEN' : 'done']);
    }
  });

  it('does not break when an API server with a stale cache returns an old state', async () => {
    const { world, time, a, b, c } = new World();
    await time.settled(Promise.all([a, b, c].map((one) => phase(one).arrive())));
    await time.settled(outcomes([phase(a).arrive({ timeout: 100 })]));
    await time.settled(phase(a).reset());
    for (const server of world.controlPlane.servers) server.lag = 1;
    for (const cacheLag of [1, 2, 4]) {
      world.cacheLag = cacheLag;
      const arriving = outcomes([a, b].map((one) => phase(one).arrive()));
      await time.advance(1_000);
      expect(arrived(world)).toBe(2);
      await time.settled(phase(c).arrive(), 1_000);
      expect(await time.settled(arriving, 1_000)).toEqual(['done', 'done']);
    }
  });

  it('fails a waiting party with BROKEN if the Lease is deleted, even if other parties then complete a new round', async () => {
    const { world, time, a, b, c } = new World();
    const waiting = outcomes([phase(a, 2).arrive()]);
    await time.advance(500);
    a.host.pause();
    world.store.removeByHand(NAME);
    await time.settled(Promise.all([b, c].map((process) => phase(process, 2).arrive())));
    a.host.resume();
    expect(await time.settled(waiting, 1_000)).toEqual(['BROKEN']);
    const again = outcomes([phase(a, 2).arrive()]);
    await time.advance(500);
    world.store.removeByHand(NAME);
    expect(await time.settled(again, 1_000)).toEqual(['BROKEN']);
  });

  it('rejects a different number of parties until a reset changes the number', async () => {
    const { time, a, b } = new World();
    const waiting = outcomes([phase(a).arrive()]);
    await time.advance(100);
    expect(await time.settled(outcomes([phase(b, 2).arrive()]))).toEqual(['STATE_DISAGREES']);
    await time.settled(phase(b, 2).reset());
    expect(await time.settled(waiting)).toEqual(['BROKEN']);
    expect(await time.settled(outcomes([phase(a).arrive()]))).toEqual(['STATE_DISAGREES']);
    const two = [a, b].map((process) => phase(process, 2).arrive());
    expect(await time.settled(outcomes(two))).toEqual(['done', 'done']);
  });

  it('rejects invalid arguments without sending a request', async () => {
    const { world, time, a } = new World();
    for (const parties of [0, -1, 0.5, 501, Number.NaN]) {
      expect(() => phase(a, parties)).toThrow(/must have 1 to 500 parties/);
    }
    expect(await outcomeOf(phase(a).arrive({ timeout: -1 }))).toBe('INVALID_ARGUMENT');
    expect(await outcomeOf(phase(a).arrive({ signal: AbortSignal.abort() }))).toBe('ABORTED');
    expect(world.requests).toEqual([]);
    await time.settled(a.close());
    expect(await rejection(phase(a).arrive())).toMatchObject({ code: 'CLOSED' });
  });
});

describe('a barrier arrival during an API outage', () => {
  it.each([5_000, TTL, 4 * TTL])(
    'succeeds after an outage of %i ms, even if the session expires',
    async (outage) => {
      const { time, a, b, c } = new World();
      await time.settled(Promise.all([a, b, c].map((one) => phase(one).arrive())));
      a.host.cut = true;
      const all = [phase(a).arrive()];
      await time.advance(outage);
      a.host.cut = false;
      await time.advance(5_000);
      all.push(phase(b).arrive(), phase(c).arrive());
      expect(await time.settled(outcomes(all), 1_000)).toEqual(['done', 'done', 'done']);
      await time.settled(a.close());
      expect(a.host.timers).toBe(0);
    },
  );

  it('fails with TIMEOUT if the outage is long, and the last party can arrive again afterwards', async () => {
    const { world, time, a, b } = new World();
    const first = outcomes([phase(a, 2).arrive()]);
    await time.advance(1_000);
    world.injectOnce(on('b', 'replace', NAME), { kind: 'lose-request', after: 30 }, () =>
      time.schedule(1, () => (b.host.cut = true)),
    );
    const last = outcomes([phase(b, 2).arrive({ timeout: '17s' })]);
    await time.advance(18_000);
    b.host.cut = false;
    expect(await time.settled(last, 4_000)).toEqual(['TIMEOUT']);
    expect(arrived(world)).toBe(1);
    await time.settled(phase(b, 2).arrive());
    expect(await time.settled(first)).toEqual(['done']);
  });

  it('is not sent again after the caller got UNKNOWN_OUTCOME', async () => {
    const { world, time, a, b, c } = new World();
    await time.settled(Promise.all([a, b, c].map((one) => phase(one).arrive())));
    const entered: string[] = [];
    world.store.observe(({ lease }) => {
      const annotations = Object.entries(lease.metadata.annotations ?? {});
      for (const [key, text] of annotations) if (key.startsWith('party.')) entered.push(text);
    });
    a.host.cut = true;
    const arriving = rejection(phase(a).arrive({ timeout: '1s' }));
    expect(await time.settled(arriving, 6_100)).toMatchObject({
      code: 'UNKNOWN_OUTCOME',
      cause: { code: 'TIMEOUT' },
    });
    await time.advance(3_000);
    a.host.cut = false;
    await time.advance(60_000);
    expect(entered).toEqual([]);
    const all = [a, b, c].map((process) => phase(process).arrive());
    expect(await time.settled(outcomes(all), 1_000)).toEqual(['done', 'done', 'done']);
  });

  it('breaks the barrier if the timed-out party cannot remove its entry from the Lease', async () => {
    const { world, time, a, b } = new World();
    const arriving = outcomes([phase(a).arrive({ timeout: '1s' })]);
    await time.advance(500);
    world.injectEach(on('a', 'replace', NAME), FORBIDDEN);
    expect(await time.settled(arriving, 6_100)).toEqual(['UNKNOWN_OUTCOME']);
    expect(arrived(world)).toBe(1);
    // Process `a` retries the 403 for several minutes, because the same request was allowed earlier. Only then does `a`
    // give up and mark its arrival as abandoned. So `b` needs a long timeout.
    expect(await time.settled(outcomes([phase(b).arrive()]), 6 * 60_000)).toEqual(['BROKEN']);
  });
});

describe('a barrier write that fails or loses its response', () => {
  for (const fault of FAULTS) {
    const what = JSON.stringify(fault);
    it(`records the arrival exactly once: ${what}`, { tags: 'long' }, async () => {
      for (const victim of ['a', 'b', 'c']) {
        const { world, time, a, b, c } = new World();
        const processes = [a, b, c];
        for (let generation = 0; generation < 2; generation += 1) {
          world.injectOnce(on(victim, 'replace', NAME), fault);
          const two = processes.filter(({ name }) => name !== victim);
          const arriving = processes.filter(({ name }) => name === victim);
          const waiting = outcomes(
            [...arriving, ...two.slice(1)].map((one) => phase(one).arrive()),
          );
          await time.advance(5_000);
          // Two parties have called `arrive()`. The retry of the failed write must not be counted as a third party.
          expect(arrived(world)).toBe(2);
          const last = outcomes(two.slice(0, 1).map((one) => phase(one).arrive()));
          expect(await time.settled(waiting)).toEqual(['done', 'done']);
          expect(await time.settled(last)).toEqual(['done']);
        }
      }
    });

    it(`leaves no entry behind if the arrival times out meanwhile: ${what}`, async () => {
      const { world, time, a, b, c } = new World();
      await time.settled(Promise.all([a, b, c].map((one) => phase(one).arrive())));
      world.injectOnce(on('a', 'replace', NAME), fault);
      const gone = await time.settled(outcomes([phase(a).arrive({ timeout: 20 })]), 5_100);
      expect(gone).toEqual(['TIMEOUT']);
      await time.advance(10_000);
      // No party may remain in the Lease: either the arrival of `a` was never stored, or its timeout broke the barrier.
      expect(arrived(world)).toBe(0);
      const others = outcomes([b, c].map((one) => phase(one).arrive({ timeout: '5s' })));
      expect(await time.settled(others)).not.toContain('done');
    });
  }
});
