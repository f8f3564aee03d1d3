import { beforeAll, describe, expect, it } from 'vitest';
import { childrenOf } from '../../../harness/process/program.ts';
import { BOTH_WAYS, VERSIONS, type Version } from './builds.ts';
import { Party } from './party.ts';

/** Longer than any test, so that nothing here can succeed by waiting for an expiry. */
const TTL_SECONDS = 600;

describe.for(BOTH_WAYS)(
  'state that the %s version stores for a successor of the %s version',
  ([from, to]) => {
    let party: Party;

    beforeAll(async () => {
      party = await Party.begin('current');
      return () => party[Symbol.asyncDispose]();
    });

    async function json<T>(version: Version, ...words: readonly string[]): Promise<T> {
      const { code, output, errors } = await party.run(version, ...words, '-o', 'json');
      expect({ version, words, code, errors }).toMatchObject({ code: 0 });
      return JSON.parse(output) as T;
    }

    it('the last term of an election is kept by the next leader, and read by both', async () => {
      const [first, second] = await Promise.all([
        party.join(from, 'first', TTL_SECONDS),
        party.join(to, 'second', TTL_SECONDS),
      ]);
      await first.asks('lead', 'director', '');
      await first.asks('resign');
      await second.asks('lead', 'director', '');
      for (const version of VERSIONS) {
        expect(await json(version, 'describe', 'director'), version).toMatchObject({
          leader: 'second',
          last: { leader: 'first', reason: 'resigned' },
        });
      }
    });

    it('the client list of a crashed lock server tells its successor which clients to wait for', async () => {
      const ttl = ['--ttl', `${String(TTL_SECONDS)}s`];
      const crashing = await party.serveLocks(from, ...ttl);
      const [holder, waiter] = await Promise.all([
        party.joinServed(from, 'holder', TTL_SECONDS),
        party.joinServed(to, 'waiter', TTL_SECONDS),
      ]);
      const fence = await holder.asks('lock', 'till');
      const { holders } = await json<{ holders: [{ session: string }] }>(
        to,
        'describe',
        'orders.server.members',
      );

      // Only the list tells the next server that the paused holder exists.
      holder.signal('SIGSTOP');
      for (const pid of [crashing.pid, ...childrenOf(crashing.pid)]) process.kill(pid, 'SIGKILL');
      await json(to, 'revoke', holders[0].session, '--now', '--yes');
      await party.serveLocks(to, ...ttl);
      // Without a list, the server would grant nothing for three TTLs.
      await waiter.asks('lock', 'unrelated');
      const next = waiter.asks('lock', 'till');
      const first = await Promise.race([
        next.then(() => 'granted'),
        waiter.asks('waits', 'till').then(() => 'queued'),
      ]);
      expect(first).toBe('queued');

      holder.signal('SIGCONT');
      await holder.asks('release', 'till');
      expect(await next).toBeGreaterThan(fence);
    });
  },
);
