import { beforeEach, expect, it, vi } from 'vitest';
import { Redlock, type Lock } from '../../../src/adapters/redlock/index.ts';
import { releaseOnSignals } from '../../../src/client/release-on-signals.ts';
import { TestCluster } from '../../../src/testing/index.ts';

let cluster: TestCluster;

beforeEach(() => {
  const others = process.listeners('SIGTERM');
  process.removeAllListeners('SIGTERM');
  cluster = new TestCluster();
  return async () => {
    await cluster[Symbol.asyncDispose]();
    vi.restoreAllMocks();
    for (const listener of others) process.on('SIGTERM', listener);
  };
});

it.each<[string, (lock: Lock) => Promise<unknown>, string[]]>([
  ['its release', (lock) => lock.release(), []],
  ['the end of its duration', () => cluster.advance('30s'), []],
  [
    'an explicit quit(), which leaves the lock',
    (lock) => lock.redlock.quit(),
    [expect.any(String)],
  ],
])(
  'after SIGTERM, a lock from acquire() keeps the process running until %s',
  async (_, end, holders) => {
    const kill = vi.spyOn(process, 'kill').mockReturnValue(true);
    const { leasehold, events } = cluster.process('a');
    const stopListening = releaseOnSignals(leasehold.shutdown, ['SIGTERM']);
    const onError = vi.fn();
    const lock = await new Redlock(leasehold).on('error', onError).acquire(['x', 'y'], 60_000);
    const other = await leasehold.lock('other').acquire();
    other.signal.addEventListener('abort', () => void other.release());
    process.emit('SIGTERM', 'SIGTERM');
    stopListening();
    await cluster.advance('30s');
    expect(['x', 'y', 'other'].map((name) => cluster.holders(name))).toEqual([['a'], ['a'], []]);
    expect(lock.expiration).toBeGreaterThan(leasehold.clock.wall());
    expect(onError.mock.calls).toMatchObject([[{ code: 'CLOSED' }]]);
    expect(events.find(({ type }) => type === 'close-waits')).toMatchObject({
      work: ['locks x, y'],
    });
    await expect(lock.extend(60_000)).rejects.toThrow(/during shutdown/);
    expect(kill).not.toHaveBeenCalled();

    await end(lock);
    await cluster.advance('1s');
    expect(cluster.holders('x')).toEqual(holders);
    expect(kill).toHaveBeenCalledExactlyOnceWith(process.pid, 'SIGTERM');
    expect(leasehold.shutdown.listeners.size).toBe(0);
  },
);
