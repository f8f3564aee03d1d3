import { describe, expect, it } from 'vitest';
import { LeaderObservation } from '../../../src/primitives/election/observe.ts';
import type { Lease } from '../../../src/protocol/lease.ts';
import type { VirtualProcess } from '../sim/world/process.ts';
import { World } from '../support/world/world.ts';

/** Stops the date of the process. Its monotonic clock runs on. */
function freezeDate({ host }: VirtualProcess, date = host.wall()): void {
  host.wall = () => date;
}

function renewTimesSent({ requests }: World): string[] {
  return requests
    .filter(({ verb }) => verb === 'replace')
    .map(({ body }) => (body as Lease).spec?.renewTime ?? '');
}

it('a repeated try does not revoke a live holder whose date stands still', async () => {
  const { time, a, b } = new World();
  freezeDate(a);
  const held = await time.settled(a.acquire('x'));
  for (let tries = 0; tries < 10; tries += 1) {
    await time.advance(20_100);
    expect(await time.settled(b.tryAcquire('x'))).toBeUndefined();
  }
  expect(held.valid).toBe(true);
});

describe.each<[string, (process: VirtualProcess) => Promise<unknown>]>([
  ['a session', (process) => process.acquire('x')],
  ['a term', (process) => process.lead(process.election('x'))],
])('the renewTime of %s', (_, hold) => {
  it('grows with each request while the date stands still, also after a lost one', async () => {
    const { world, time, a } = new World();
    freezeDate(a);
    await time.settled(hold(a));
    world.injectOnce(({ verb }) => verb === 'replace', { kind: 'lose-request' });
    await time.advance(30_000);
    const fractions = renewTimesSent(world).map((sent) => sent.slice(-7, -1));
    expect(fractions.slice(0, 4)).toEqual(['000001', '000002', '000003', '000004']);
  });

  it('follows a correction of the date, but differs from the stored value', async () => {
    const { world, time, a } = new World();
    const date = a.host.wall();
    freezeDate(a);
    await time.settled(hold(a));
    freezeDate(a, date + 5_000);
    world.injectOnce(
      ({ verb }) => verb === 'replace',
      { kind: 'lose-request' },
      () => freezeDate(a, date),
    );
    await time.advance(10_000);
    expect(renewTimesSent(world)[1]).toBe(new Date(date).toISOString().replace('Z', '001Z'));
  });
});

it('a candidate counts a new term of the same leader as a renewal, although its renewTime is the same', async () => {
  const { time, store, a } = new World();
  freezeDate(a);
  const election = a.election('x');
  const observation = new LeaderObservation();
  for (let terms = 0; terms < 2; terms += 1) {
    const term = await time.settled(a.lead(election));
    expect(observation.update(store.peek('x') as Lease, time.now)).toBe(time.now);
    await time.settled(term.resign());
  }
});
