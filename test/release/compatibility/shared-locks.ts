import { expect, it } from 'vitest';
import type { Application } from './party.ts';

/** Tests for two processes that apply both to locks in Leases and to locks on lock servers. */
export function itSharesLocks(
  both: () => readonly [Application, Application],
  named: (name: string) => string,
): void {
  it('hand a lock over, and deliver a release request', async () => {
    const [a, b] = both();
    const lock = named('order 17');
    const fence = await a.asks('lock', lock);
    expect(await b.asks('tryLock', lock)).toBe(false);
    const next = b.asks('lock', lock);
    await b.asks('waits', lock);
    const asked = a.asks('releaseRequested', lock);
    expect(await b.asks('requestRelease', lock, 'a migration')).toBe(1);
    expect(await asked).toContain('a migration');
    await a.asks('release', lock);
    expect(await next).toBeGreaterThan(fence);
  });

  it('share a read lock, exclude each other as writers, and downgrade', async () => {
    const [a, b] = both();
    const [book, page] = [named('book'), named('page')];
    await Promise.all([a.asks('read', book), b.asks('read', book)]);
    await a.asks('writeThenRead', page);
    await b.asks('read', page);
    await a.asks('release', book);
    const writes = a.asks('write', book);
    await a.asks('waits', book);
    await b.asks('release', book);
    await writes;
  });

  it('share the permits of a semaphore', async () => {
    const [a, b] = both();
    const desks = named('desks');
    await a.asks('permits', desks, 2, 3);
    const two = b.asks('permits', desks, 2, 3);
    await b.asks('waits', desks);
    await a.asks('release', desks);
    await two;
  });
}
