import { describe, expect, it } from 'vitest';
import type { Election } from '../../../src/primitives/election/election.ts';
import type { Leadership } from '../../../src/primitives/election/term.ts';
import type { VirtualProcess } from '../sim/world/process.ts';
import { candidate, contested, withLeader, leaseOf } from '../support/world/candidates.ts';
import { on, sleep } from '../support/world/helpers.ts';
import { LEASE_DURATION } from '../support/world/times.ts';
import { World } from '../support/world/world.ts';
import { untilAborted } from '../../../src/util/abort.ts';

const OUTAGE = 13_000;

interface Term {
  readonly at: number;
  readonly fence: bigint;
}

/**
 * Makes `process` campaign with `Election.run()`. Returns an array that collects the terms that the process wins. When
 * a term ends, the leader's work takes `stopsAfter` ms to stop.
 */
function runs(world: World, process: VirtualProcess, identity: string, stopsAfter = 0): Term[] {
  const terms: Term[] = [];
  let working = 0;
  const work = async ({ signal, fence }: Leadership): Promise<void> => {
    working += 1;
    expect(working).toBe(1);
    terms.push({ at: world.time.now, fence });
    await untilAborted(signal);
    await sleep(world, stopsAfter);
    working -= 1;
  };
  process
    .election('controller', { identity })
    .run(work)
    .catch((error: unknown) => world.fail(error));
  return terms;
}

/** Creates a simulated cluster in which process `a` has been the leader for 30 s. */
async function leading(identity: string, stopsAfter?: number) {
  const world = new World();
  const terms = runs(world, world.a, identity, stopsAfter);
  await world.time.advance(30_000);
  return Object.assign(world, { terms });
}

describe('a former leader', () => {
  it('leads again as soon as the API server is back, with a higher fencing token', async () => {
    const { world, time, a, terms } = await leading('a');
    await world.outage(a, OUTAGE);
    const backAt = time.now;
    await time.runUntil(() => terms.length === 2, 1_500);
    const [first, second] = terms.map(({ fence }) => fence);
    expect(second).toBeGreaterThan(first ?? 0n);
    expect(time.now).toBeLessThan(backAt + 1_500);
  });

  it('leads again right after an outage, even if the response to its last renewal was lost', async () => {
    const { world, time, a, terms } = await leading('a');
    const { renewTime } = leaseOf(world).spec ?? {};
    world.injectOnce(on('a', 'replace'), { kind: 'lose-answer', after: 5_000 });
    const isRenewed = (): boolean => leaseOf(world).spec?.renewTime !== renewTime;
    await time.runUntil(isRenewed, 3_000);
    await world.outage(a, OUTAGE);
    await time.runUntil(() => terms.length === 2, 1_500);
  });

  it('does not start a new term before its previous work has ended', async () => {
    const { world, time, a, terms } = await leading('a', 8_000);
    const cutAt = time.now;
    await world.outage(a, OUTAGE);
    await time.runUntil(() => terms.length === 2, 10_000);
    // The term lasts at least 8 s into the outage (renew deadline minus retry period). The work then takes another 8 s
    // to stop.
    expect(time.now).toBeGreaterThan(cutAt + 16_000);
  });

  it('that used acquire() waits a full lease duration before leading again, because the old work may still run', async () => {
    const { world, time, a } = await withLeader();
    await time.advance(30_000);
    const cutAt = time.now;
    await world.outage(a.process, OUTAGE);
    await time.settled(a.lead(), LEASE_DURATION);
    expect(time.now).toBeGreaterThan(cutAt + LEASE_DURATION - 2_100);
    expect(time.now).toBeLessThan(cutAt + LEASE_DURATION + 1_000);
  });

  it('does not take the Lease of another process that has the same identity', async () => {
    const { world, time, a, b, terms } = await leading('same');
    a.host.cut = true;
    const others = runs(world, b, 'same');
    await time.runUntil(() => others.length === 1, 20_000);
    a.host.cut = false;
    b.crash();
    const crashedAt = time.now;
    await time.runUntil(() => terms.length === 2, 30_000);
    expect(time.now).toBeGreaterThan(crashedAt + LEASE_DURATION - 100);
  });

  it('does not take a Lease that another process renews under its identity', async () => {
    const { world, time, a, terms } = await leading('same');
    a.host.cut = true;
    await time.advance(OUTAGE);
    // Simulate a client-go candidate with the same identity. client-go renews any Lease that carries its own identity.
    const lease = leaseOf(world);
    const renewTime = '2026-01-01T01:00:00.000000Z';
    world.store.replace({ ...lease, spec: { ...lease.spec, renewTime } }, { manager: 'elector' });
    const renewedAt = time.now;
    a.host.cut = false;
    await time.runUntil(() => terms.length === 2, 30_000);
    expect(time.now).toBeGreaterThanOrEqual(renewedAt + LEASE_DURATION);
  });

  it('does not take the Lease from the new leader after an etcd restore brings back the old term', async () => {
    const { world, time, a, b, terms } = await leading('a');
    const own = leaseOf(world);
    a.host.cut = true;
    const others = runs(world, b, 'b');
    await time.runUntil(() => others.length === 1, 20_000);
    a.host.cut = false;
    await time.advance(20_000);
    const { resourceVersion } = leaseOf(world).metadata;
    const lease = { ...own, metadata: { ...own.metadata, resourceVersion } };
    world.store.replace(lease as typeof own, { manager: 'restore' });
    await time.advance(LEASE_DURATION);
    expect(terms).toHaveLength(1);
  });

  it.each<[string, (world: World, election: Election) => unknown]>([
    ['resigned', (_, election) => election.transfer('b')],
    [
      'was asked to resign',
      ({ store }) =>
        store.editByHand('controller', { annotations: { 'leasehold.dev/resign': 'a/0' } }),
    ],
  ])('lets other candidates go first if it %s during an API outage', async (_, resign) => {
    const { world, time } = new World();
    const leaders: string[] = [];
    const stand = (name: string): { process: VirtualProcess; election: Election } => {
      const process = world.process(name);
      const election = process.election('controller', { identity: name });
      const work = async ({ signal }: Leadership): Promise<void> => {
        leaders.push(name);
        await untilAborted(signal);
      };
      election.run(work).catch((error: unknown) => world.fail(error));
      return { process, election };
    };
    const a = stand('a');
    await time.advance(30_000);
    const b = stand('b');
    await time.advance(10_000);
    b.process.host.cut = true;
    a.process.host.cut = true;
    resign(world, a.election);
    await time.advance(11_000);
    b.process.host.cut = false;
    a.process.host.cut = false;
    await time.runUntil(() => leaders.length === 2, 20_000);
    expect(leaders).toEqual(['a', 'b']);
  });
});

describe("a candidate that compares its own lease duration with the leader's", () => {
  it('warns once per term if the durations differ', async () => {
    const { world, time, term } = await withLeader();
    const b = candidate(world, 'b', { leaseDuration: '20s' });
    const next = b.lead();
    await time.advance(60_000);
    expect(b.process.eventsOf('duration-differs')).toMatchObject([
      { election: 'controller', leader: 'a_1', seconds: 15, ownSeconds: 20 },
    ]);
    await time.settled(term.resign());
    await time.settled(next);
    await time.advance(10_000);
    expect(b.process.eventsOf('duration-differs')).toHaveLength(1);
  });

  it('does not warn if the durations are equal', async () => {
    const { b } = await contested(60_000);
    expect(b.process.eventsOf('duration-differs')).toEqual([]);
  });
});
