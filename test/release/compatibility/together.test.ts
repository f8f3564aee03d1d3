import { beforeAll, describe, expect, it } from 'vitest';
import { eventually } from '../../../harness/process/program.ts';
import { BOTH_WAYS, RELEASE } from './builds.ts';
import { Party, SHORT_TTL_SECONDS, type Application } from './party.ts';
import { itSharesLocks } from './shared-locks.ts';

let party: Party;

beforeAll(async () => {
  party = await Party.begin('current');
  return () => party[Symbol.asyncDispose]();
});

it('a process whose idle sessions end can alternate on locks with one of the released version', async () => {
  const [resting, old] = await Promise.all([
    party.join('current', 'resting', SHORT_TTL_SECONDS, { restAfter: '1s' }),
    party.join('released', 'awake'),
  ]);
  let fence = 0n;
  for (const round of [1, 2]) {
    const lock = `turn ${String(round)}`;
    const first = await resting.asks('lock', lock);
    expect(first).toBeGreaterThan(fence);
    const next = old.asks('lock', lock);
    await old.asks('waits', lock);
    await resting.asks('release', lock);
    fence = await next;
    await resting.asks('rests', round);
    expect(await resting.asks('tryLock', lock)).toBe(false);
  }
});

describe.for(BOTH_WAYS)(
  'a process of the %s version and one of the %s version',
  ([first, second]) => {
    let a: Application;
    let b: Application;
    /** Each order of the versions uses its own Leases. */
    const named = (name: string): string => `${name}-${first}`;
    const [older, younger] = [named('older'), named('younger')];
    /** Version 0.1.0 has no retries. */
    const bothRetry = RELEASE !== 'ecec1ab33d83';

    beforeAll(async () => {
      [a, b] = await Promise.all([party.join(first, older), party.join(second, younger)]);
    });

    itSharesLocks(() => [a, b], named);

    it('share the permits of a semaphore when it is resized', async () => {
      const desks = named('more desks');
      await a.asks('permits', desks, 2, 3);
      const two = b.asks('permits', desks, 2, 3);
      await b.asks('waits', desks);
      await a.asks('resize', desks, 4, 3);
      await two;
      await Promise.all([a, b].map((one) => one.asks('release', desks)));
      await b.asks('resize', desks, 3, 3);
    });

    it('acquire several locks at once, in any order', async () => {
      const [x, y] = [named('x'), named('y')];
      const fences = await a.asks('lockAll', x, y);
      const next = b.asks('lockAll', y, x);
      await b.asks('waits', x);
      await a.asks('release', `${x},${y}`);
      expect((await next)[x]).toBeGreaterThan(fences[x] ?? 0n);
      await b.asks('release', `${y},${x}`);
    });

    it('transfer leadership, and read the value that the leader publishes', async () => {
      const election = named('election');
      const fence = await a.asks('lead', election, 'http://a');
      expect(await b.asks('sees', election, older)).toBe('http://a');
      const next = b.asks('lead', election, 'http://b');
      await a.asks('transfer', younger);
      expect(await next).toBeGreaterThan(fence);
      expect(await a.asks('sees', election, younger)).toBe('http://b');
      await b.asks('resign');
    });

    it('run a job only once', async () => {
      const job = named('job');
      expect(await a.asks('runDaily', job)).toBe(true);
      expect(await b.asks('runDaily', job)).toBe(false);
    });

    it('retry a failed job only if the version that started the run supports retries', async () => {
      const job = named('failing');
      expect(await a.asks('failDaily', job)).toBe(true);
      expect(await b.asks('failDaily', job)).toBe(bothRetry);
      expect(await a.asks('failDaily', job)).toBe(!bothRetry && first === 'current');
      expect(await a.asks('failDaily', job)).toBe(false);
    });

    it('add to a counter', async () => {
      const counter = named('counter');
      expect(await a.asks('add', counter, 40)).toBe(40);
      expect(await b.asks('add', counter, 2)).toBe(42);
      expect(await a.asks('count', counter)).toBe(42);
    });

    it('open a latch together', async () => {
      const latch = named('latch');
      const open = Promise.all([a.asks('opened', latch, 2), b.asks('opened', latch, 2)]);
      expect(await a.asks('countDown', latch, 2)).toBe(1);
      expect(await b.asks('countDown', latch, 2)).toBe(0);
      await open;
    });

    it('meet at a barrier for several generations', async () => {
      const barrier = named('barrier');
      for (let generation = 0; generation < 3; generation += 1) {
        await Promise.all([a.asks('arrive', barrier, 2), b.asks('arrive', barrier, 2)]);
      }
    });

    it('take over the locks, permits and shards of a process that died', async () => {
      const [lock, book, desks, crew] = [
        named('left'),
        named('open'),
        named('used'),
        named('crew'),
      ];
      const name = named('victim');
      const victim = await party.join(first, name, SHORT_TTL_SECONDS);
      const [shards, counter] = [named('shards'), named('counter')];
      await victim.asks('lock', lock);
      await victim.asks('write', book);
      await victim.asks('permits', desks, 2, 3);
      await Promise.all([victim.asks('join', crew), b.asks('join', crew)]);
      await Promise.all([victim, b].map((one) => one.asks('meets', crew, name, younger)));
      await Promise.all([victim.asks('runShards', shards, 4), b.asks('runShards', shards, 4)]);
      await eventually('two shards for each', async () => {
        const owned = await Promise.all([victim, b].map((one) => one.asks('ownShards', 2)));
        return owned.flat().toSorted().join() === '0,1,2,3';
      });
      const next = [
        b.asks('lock', lock),
        b.asks('read', book),
        b.asks('permits', desks, 2, 3),
        b.asks('meets', crew, younger),
        b.asks('ownShards', 4),
      ];
      await Promise.all([lock, book, desks].map((name) => b.asks('waits', name)));
      await victim.kill();
      await Promise.all(next);
      expect(await b.asks('add', counter, 1)).toBe(43);
      await b.asks('close');
    });
  },
);
