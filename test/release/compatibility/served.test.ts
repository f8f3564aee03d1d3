import { beforeAll, describe, expect, it } from 'vitest';
import { childrenOf, type Program } from '../../../harness/process/program.ts';
import { withoutBreaks } from '../breaks.ts';
import { BOTH_WAYS, VERSIONS, type Version } from './builds.ts';
import {
  MixedCluster,
  SHORT_TTL_SECONDS,
  contend,
  withoutTimes,
  type Application,
} from './mixed-cluster.ts';
import { itSharesLocks } from './shared-locks.ts';

/** The lock server's TTL for tests in which a process dies. The clients' TTL is three times as long. */
const SHORT_TTL = ['--ttl', '10s'];

describe.for(VERSIONS)('on a %s lock server', (server) => {
  let cluster: MixedCluster;
  let clients: Readonly<Record<Version, Application>>;

  beforeAll(async () => {
    cluster = await MixedCluster.begin('current');
    await cluster.serveLocks(server, '--ttl', '300s');
    const [released, current] = await Promise.all([
      cluster.joinServed('released', 'older'),
      cluster.joinServed('current', 'younger'),
    ]);
    clients = { released, current };
    return () => cluster[Symbol.asyncDispose]();
  });

  describe.for(BOTH_WAYS)(
    'a process of the %s version and a process of the %s version',
    ([first, second]) => {
      const named = (name: string): string => `${name} of ${first}`;
      let a: Application;
      let b: Application;

      beforeAll(() => {
        [a, b] = [clients[first], clients[second]];
      });

      itSharesLocks(() => [a, b], named);
    },
  );

  it.for([['ls'], ['describe shown'], ['describe shared'], ['release shown --ask --yes']])(
    'both CLI versions print the same output for: %s',
    async ([command = '']) => {
      await clients.released.call('lock', 'shown');
      await clients.current.call('permits', 'shared', 2, 3);
      const words = [...command.split(' '), '--server', 'orders', '-o', 'json'];
      const [released, current] = await Promise.all(
        VERSIONS.map(async (version) => {
          const { code, output, errors } = await cluster.run(version, ...words);
          expect({ version, code, errors }).toMatchObject({ code: 0 });
          return JSON.parse(output, withoutTimes) as unknown;
        }),
      );
      expect(current).toMatchObject(withoutBreaks(released) as object);
      await clients.released.call('release', 'shown');
      await clients.current.call('release', 'shared');
    },
  );
});

it.concurrent.for(BOTH_WAYS)(
  'a %s lock server passes the lock of a dead client to a client of the %s version',
  async ([server, other]) => {
    await using cluster = await MixedCluster.begin('current');
    await cluster.serveLocks(server, ...SHORT_TTL);
    const [dies, waits] = await Promise.all([
      cluster.joinServed(server, 'dies', SHORT_TTL_SECONDS),
      cluster.joinServed(other, 'waits'),
    ]);
    const fence = await dies.call('lock', 'left');
    expect(await waits.call('tryLock', 'left')).toBe(false);
    const next = waits.call('lock', 'left');
    await waits.call('waits', 'left');
    await dies.kill();
    expect(await next).toBeGreaterThan(fence);
  },
);

it('a rolling update and a rollback of lock servers and their clients are safe', async () => {
  await using cluster = await MixedCluster.begin('current');
  const x = await cluster.serveLocks('released', ...SHORT_TTL);
  const y = await cluster.serveLocks('released', ...SHORT_TTL);
  let [a, b] = await Promise.all([
    cluster.joinServed('released', 'a-released', SHORT_TTL_SECONDS),
    cluster.joinServed('released', 'b-released', SHORT_TTL_SECONDS),
  ]);
  /** Replaces a lock server while all clients compete for its locks. */
  const replace = async (old: Program, version: Version): Promise<Program> => {
    const [next] = await Promise.all([cluster.serveLocks(version, ...SHORT_TTL), contend(a, b)]);
    old.child.kill('SIGTERM');
    await contend(a, b);
    expect(await old.finished).toMatchObject({ code: 0 });
    return next;
  };
  const fence = await a.call('lock', 'till');
  const newX = await replace(x, 'current');

  // One client shuts down gracefully, and one crashes.
  const waiting = b.call('lock', 'till');
  await Promise.all([contend(b), a.call('close')]);
  expect(await waiting).toBeGreaterThan(fence);
  a = await cluster.joinServed('current', 'a-current', SHORT_TTL_SECONDS);
  expect(await a.call('tryLock', 'till')).toBe(false);
  const next = a.call('lock', 'till');
  await b.kill();
  b = await cluster.joinServed('current', 'b-current', SHORT_TTL_SECONDS);
  await Promise.all([next, contend(a, b)]);

  // Finish the update. Then roll back the first server, and crash the second server. The clients tell the remaining
  // server which locks they hold.
  const newY = await replace(y, 'current');
  await replace(newX, 'released');
  const c = await cluster.joinServed('released', 'c-released', SHORT_TTL_SECONDS);
  await c.call('lock', 'kept');
  for (const pid of [newY.pid, ...childrenOf(newY.pid)]) process.kill(pid, 'SIGKILL');
  await contend(a, b, c);
  expect(await a.call('tryLock', 'kept')).toBe(false);
  expect((await cluster.expectNoViolations()).tally.handoffs).toBeGreaterThan(0);
}, 300_000);
