import { describe, expect, it } from 'vitest';
import { seemsRestored } from '../../../src/protocol/session-lease.ts';
import { TestCluster } from '../../../src/testing/index.ts';
import { on, sessionOf, sessionsIn } from '../support/world/helpers.ts';
import { World } from '../support/world/world.ts';

describe('a new session', () => {
  it.each([
    { kind: 'unsent' },
    { kind: 'proxy', status: 503 },
    { kind: 'refuse', status: 429 },
  ] as const)('is valid after an outage that was longer than its TTL: %j', async (fault) => {
    const { world, time, a } = new World();
    const endOutage = world.injectEach(on('a'), fault);
    const acquiring = a.acquire('x');
    await time.advance(20_000);
    endOutage();
    await time.settled(acquiring);
    expect(a.eventsOf('session-lost')).toEqual([]);
    expect(a.eventsOf('session-started')).toHaveLength(1);
    expect(seemsRestored(sessionOf(world, 'a'))).toBe(false);
  });

  it('counts its validity from the CREATE that stored it, not from the retry that found it', async () => {
    const { world, time, a } = new World();
    const startedAt = time.now;
    world.inject((request) => {
      if (on('a', 'replace')(request)) return { kind: 'refuse', status: 429 };
      return time.now < startedAt + 5_000 ? { kind: 'fail', status: 500, done: true } : undefined;
    });
    const held = await time.settled(a.acquire('x'));
    await time.advance(startedAt + 11_900 - time.now);
    expect(held.valid).toBe(true);
    await time.advance(200);
    expect(held.valid).toBe(false);
  });

  it('needs a process with a name', async () => {
    await using cluster = new TestCluster();
    const acquire = (name: string) => cluster.process(name).leasehold.lock('x').acquire();
    await expect(acquire('')).rejects.toThrow('the name of this process is empty');
    expect((await acquire('a')).valid).toBe(true);
  });

  it('is replaced only once a second if each one is revoked before it is confirmed', async () => {
    const { world, time, store, a } = new World();
    const stop = world.inject((request) => {
      if (on('a', 'create')(request)) return { kind: 'fail', status: 500, done: true };
      if (on('a', 'get')(request))
        for (const name of sessionsIn(world)) store.editByHand(name, {}, { holderIdentity: '' });
      return undefined;
    });
    const acquiring = a.acquire('x');
    await time.advance(1_500);
    expect((await world.sentWithin(3_000)).filter(on('a', 'create'))).toHaveLength(3);
    stop();
    expect((await time.settled(acquiring, 2_000)).valid).toBe(true);
  });
});
