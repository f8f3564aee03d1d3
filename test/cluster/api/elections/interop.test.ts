import { beforeAll, describe, expect, it } from 'vitest';
import type { Lease } from '../../../../src/protocol/lease.ts';
import { useSharedFixture } from '../../../support/fixture.ts';
import { eventually } from '../../../../harness/process/program.ts';
import type { Leadership } from '../../../../src/index.ts';
import { electionAnnotations } from '../../../standalone/support/notes-of.ts';
import { goCandidate, type ElectionTimings } from './go-candidate.ts';
import { waitForLeader, runCandidate } from '../../../integration/elections/elections.ts';
import { client, leasePath, until, type Client } from '../../../../harness/cluster/helpers.ts';

/** Long enough that no Lease expires during a test. */
const LONG: ElectionTimings = { leaseDuration: 120_000, renewDeadline: 115_000, retryPeriod: 200 };
const ROUNDS = 10;

const fixture = useSharedFixture();
let own: Client;
let observer: Client;

beforeAll(async () => {
  const { cluster, namespace } = fixture();
  own = await client(cluster, namespace, { identity: 'own' });
  observer = await client(cluster, namespace, { identity: 'observer' });
  return () => Promise.all([own.leasehold.close(), observer.leasehold.close()]);
});

describe('an election shared with client-go', () => {
  it(`is handed over ${2 * ROUNDS} times, and never has two leaders`, async () => {
    const name = 'shared';
    const election = own.leasehold.election(name, LONG);
    const go = await goCandidate(fixture(), name, LONG);
    let transitions = -1;
    let fence = 0n;
    let campaign: Promise<Leadership> | undefined;
    for (let round = 1, handovers = 0; handovers < ROUNDS; round += 1) {
      const theirs = await go.waitFor('started-leading', round);
      const led = await fixture().lease(name);
      expect(led?.spec?.holderIdentity).toBe('client-go');
      expect(led?.spec?.leaseTransitions).toBeGreaterThan(transitions);
      transitions = led?.spec?.leaseTransitions ?? 0;

      campaign ??= election.acquire();
      const releasedAt = Date.now();
      go.release(2 * LONG.retryPeriod);
      const again = go.waitFor('started-leading', round + 1).then(() => undefined);
      const term = await Promise.race([campaign, again]);
      // client-go campaigns again shortly after it has released the Lease. If client-go wins before this process does,
      // repeat the round.
      if (!term) continue;
      campaign = undefined;
      handovers += 1;
      // The term of client-go lasts until the test calls `go.release()`. The term of leasehold must begin after that
      // time.
      expect(Date.now()).toBeGreaterThanOrEqual(releasedAt);
      expect(releasedAt).toBeGreaterThanOrEqual(Math.floor(theirs.unixMilliseconds));
      expect(term.fence).toBeGreaterThan(fence);
      fence = term.fence;
      const lease = await fixture().lease(name);
      const spec = lease?.spec;
      expect(spec).toMatchObject({
        holderIdentity: election.identity,
        leaseDurationSeconds: LONG.leaseDuration / 1_000,
        leaseTransitions: transitions + 1,
      });
      expect(spec?.acquireTime).toMatch(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z$/);
      transitions += 1;
      const ended = Date.now();
      await term.resign();
      const next = await go.waitFor('started-leading', round + 1);
      expect(next.unixMilliseconds).toBeGreaterThanOrEqual(ended);
    }
    await go.quit();
    const last = await fixture().lease(name);
    // leasehold and client-go must leave the same fields in a Lease when they release it.
    const term = await election.acquire();
    await term.resign();
    const ours = await fixture().lease(name);
    expect(Object.keys(ours?.spec ?? {}).sort()).toEqual(Object.keys(last?.spec ?? {}).sort());
    expect(ours?.spec).toMatchObject({
      holderIdentity: last?.spec?.holderIdentity ?? '',
      leaseDurationSeconds: last?.spec?.leaseDurationSeconds,
      leaseTransitions: (last?.spec?.leaseTransitions ?? 0) + 1,
    });
  }, 600_000);

  it('given a dead leader that published a value, does not attribute that value to the next client-go leader', async () => {
    const name = 'followed';
    const term = await own.leasehold.election(name, LONG).acquire({ value: 'of the dead' });
    const observing = observer.leasehold.election(name, LONG);
    await waitForLeader(observing, ({ value }) => value === 'of the dead');
    // Simulate a crash of the leader: change the holder to an identity that never renews.
    const go = await goCandidate(fixture(), name, LONG);
    const { cluster, namespace } = fixture();
    const patch = { spec: { holderIdentity: 'dead', leaseDurationSeconds: 1 } };
    await cluster.request('PATCH', leasePath(namespace, name), patch);
    await go.waitFor('started-leading');
    const leader = await waitForLeader(observing, ({ identity }) => identity === 'client-go');
    expect(leader).toMatchObject({ value: undefined, priority: undefined });
    const lease = await fixture().lease(name);
    expect(lease?.metadata.annotations?.['leasehold.dev/value']).toBe('of the dead');
    await eventually('the end of the term', () => !term.valid);
    await go.quit();
    const next = await own.leasehold.election(name, LONG).acquire();
    const taken = await fixture().lease(name);
    expect(taken && electionAnnotations(taken)).toEqual({});
    await next.resign();
  });

  it('does not preempt a client-go leader that has no priority, and takes over after that leader resigns', async () => {
    const name = 'go-leads';
    const go = await goCandidate(fixture(), name, LONG);
    await go.waitFor('started-leading');
    const election = runCandidate(own, name, { ...LONG, priority: 9, preemptAfter: '1ms' });
    await until(
      () => election.candidates(),
      ({ length }) => length === 1,
    );
    const renewed = await renewals(name, 5);
    expect(renewed?.spec?.holderIdentity).toBe('client-go');
    expect(renewed?.metadata.annotations).toBeUndefined();
    go.release(60_000);
    await waitForLeader(
      observer.leasehold.election(name),
      ({ identity }) => identity === election.identity,
    );
    await go.quit();
  });
});

/** Returns the Lease after `count` more renewals. */
async function renewals(name: string, count: number): Promise<Lease | undefined> {
  let last: Lease | undefined;
  for (let renewal = 0; renewal <= count; renewal += 1) {
    const before = last?.spec?.renewTime;
    last = await until(
      () => fixture().lease(name),
      (lease) => lease?.spec?.renewTime !== before,
    );
  }
  return last;
}
