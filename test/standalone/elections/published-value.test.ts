import { describe, expect, it } from 'vitest';
import type { Leader } from '../../../src/primitives/election/observe.ts';
import { soleCandidate, candidate, withLeader, leaseOf } from '../support/world/candidates.ts';
import { collected, on, rejection, outcomeOf } from '../support/world/helpers.ts';
import { LEASE_DURATION, RENEW_DEADLINE } from '../support/world/times.ts';
import type { World } from '../support/world/world.ts';

const KEYS = ['leasehold.dev/term', 'leasehold.dev/value', 'leasehold.dev/priority'];

function notes(world: World): Record<string, string> {
  return leaseOf(world).metadata.annotations ?? {};
}

function observed(world: World): string[] {
  return collected(world.process('o').election('controller').observe(), textOf);
}

function textOf(leader: Leader | undefined): string {
  return leader ? `${leader.identity} ${leader.value ?? 'nothing'}` : 'nobody';
}

describe('a value that a leader publishes', () => {
  it('is stored by the same write that wins the election, without an extra request', async () => {
    const { world, time, election, process } = soleCandidate();
    const term = await time.settled(election.acquire({ value: 'http://a:80' }));
    expect(world.requestsOn('controller').filter((sent) => !sent.endsWith('watch'))).toEqual([
      'a create',
    ]);
    const seen = observed(world);
    await time.advance(10_000);
    expect(seen).toEqual(['a_1 http://a:80']);
    await time.settled(term.resign());
    expect(Object.keys(notes(world)).filter((key) => KEYS.includes(key))).toEqual([]);
    expect(process.sessions).toBeDefined();
    expect(world.store.names()).toEqual(['controller']);
  });

  it('is updated by one write, which observers see without a leader change', async () => {
    const { world, time, term } = await withLeader();
    const seen = observed(world);
    await time.advance(100);
    const before = world.requests.length;
    await time.settled(term.publish('v1'), 100);
    expect(world.requestsOn('controller', before)).toEqual(['a replace']);
    await time.settled(term.publish('v2'), 100);
    await time.settled(term.publish(undefined), 100);
    await time.advance(10);
    expect(seen).toEqual(['a_1 nothing', 'a_1 v1', 'a_1 v2', 'a_1 nothing']);
    const o = leaseOf(world);
    expect(KEYS.some((key) => key in (o.metadata.annotations ?? {}))).toBe(false);
    const changes = world.processes.flatMap((process) => process.eventsOf('leader-changed'));
    expect(changes).toHaveLength(1);
  });

  it('can be superseded by a newer value during a write, and every publish() call still resolves', async () => {
    const { world, time, term } = await withLeader();
    world.injectOnce(on('a', 'replace'), { kind: 'slow', there: 300, back: 300 });
    const all = ['1', '2', '3'].map((value) => term.publish(value));
    await time.settled(Promise.all(all), 2_000);
    expect(notes(world)['leasehold.dev/value']).toBe('3');
  });

  it('is confirmed as stored even if the response was lost', async () => {
    const { world, time, term } = await withLeader();
    world.injectOnce(on('a', 'replace'), { kind: 'lose-answer', after: 50 });
    const before = world.requests.length;
    await time.settled(term.publish('v1'), 3_000);
    expect(world.requestsOn('controller', before)).toEqual(['a replace', 'a get']);
    expect(notes(world)['leasehold.dev/value']).toBe('v1');
  });

  it('makes publish() fail with LOST if the term ends before the value is stored', async () => {
    const { time, a, term } = await withLeader();
    a.process.host.cut = true;
    const error = await time.settled(rejection(term.publish('v1')), RENEW_DEADLINE + 100);
    expect(error).toMatchObject({ code: 'LOST' });
    expect(await time.settled(rejection(term.publish('v2')))).toMatchObject({ code: 'LOST' });
  });

  it('is never attributed to another leader', async () => {
    const { world, time, election, process } = soleCandidate();
    await time.settled(election.acquire({ value: 'of a' }));
    const seen = observed(world);
    await time.advance(5_000);
    process.crash();
    // Wait for the Lease to expire, and then simulate a takeover by client-go. client-go keeps unknown annotations, so
    // the old leader's value stays in the Lease.
    await time.advance(LEASE_DURATION + 1_000);
    const dead = leaseOf(world);
    const spec = { ...dead.spec, holderIdentity: 'go', leaseTransitions: 1 };
    world.store.replace({ ...dead, spec }, { manager: 'client-go' });
    await time.advance(100);
    expect(notes(world)['leasehold.dev/value']).toBe('of a');
    expect(seen).toEqual(['a_1 of a', 'nobody', 'go nothing']);
    const b = candidate(world, 'b');
    const term = await time.settled(b.lead(), 2 * LEASE_DURATION);
    expect(term.valid).toBe(true);
    expect(KEYS.some((key) => key in notes(world))).toBe(false);
  });

  it('is restored after a manual edit', async () => {
    const { world, time, term } = await withLeader();
    await time.settled(term.publish('mine'));
    world.store.editByHand('controller', { annotations: { 'leasehold.dev/value': 'theirs' } });
    await time.advance(3_000);
    expect(notes(world)['leasehold.dev/value']).toBe('mine');
    expect(term.valid).toBe(true);
  });

  it('is rejected without a request if it is too long or not valid text', async () => {
    const { world, time, election } = soleCandidate();
    for (const value of ['ä'.repeat(513), '\ud800', 7 as unknown as string]) {
      const refused = [election.acquire({ value }), election.run(() => undefined, { value })];
      for (const one of refused) {
        expect(await rejection(one)).toMatchObject({ code: 'INVALID_ARGUMENT' });
      }
    }
    expect(world.requests).toEqual([]);
    const term = await time.settled(election.acquire({ value: 'ä'.repeat(512) }));
    expect(await outcomeOf(term.publish('ä'.repeat(513)))).toBe('INVALID_ARGUMENT');
  });
});
