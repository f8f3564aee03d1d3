import { expect, it } from 'vitest';
import type { Application } from './mixed-cluster.ts';

/**
 * Defines tests in which two processes use the same locks. The tests apply both to locks in Leases and to locks on lock
 * servers.
 */
export function itSharesLocks(
  both: () => readonly [Application, Application],
  named: (name: string) => string,
): void {
  it('hand over a lock, and deliver a request to release the lock', async () => {
    const [a, b] = both();
    const lock = named('order 17');
    const fence = await a.call('lock', lock);
    expect(await b.call('tryLock', lock)).toBe(false);
    const next = b.call('lock', lock);
    await b.call('waits', lock);
    const asked = a.call('releaseRequested', lock);
    expect(await b.call('requestRelease', lock, 'a migration')).toBe(1);
    expect(await asked).toContain('a migration');
    await a.call('release', lock);
    expect(await next).toBeGreaterThan(fence);
  });

  it('share a read lock, exclude each other as writers, and downgrade a write lock to a read lock', async () => {
    const [a, b] = both();
    const [book, page] = [named('book'), named('page')];
    await Promise.all([a.call('read', book), b.call('read', book)]);
    await a.call('writeThenRead', page);
    await b.call('read', page);
    await a.call('release', book);
    const writes = a.call('write', book);
    await a.call('waits', book);
    await b.call('release', book);
    await writes;
  });

  it('share the permits of a semaphore', async () => {
    const [a, b] = both();
    const desks = named('desks');
    await a.call('permits', desks, 2, 3);
    const two = b.call('permits', desks, 2, 3);
    await b.call('waits', desks);
    await a.call('release', desks);
    await two;
  });
}
