import { describe, expect, it, vi } from 'vitest';
import { NAME_ANNOTATION } from '../../../src/protocol/lease.ts';
import {
  candidateOf,
  contested,
  leaseOf,
  soleCandidate,
  withLeader,
} from '../support/world/candidates.ts';
import { FAILS, FORBIDDEN, MINUTE, must, on, outcomeOf } from '../support/world/helpers.ts';
import { World } from '../support/world/world.ts';

it('a candidate that is aborted at the moment of its win resigns', async () => {
  const { world, time } = new World();
  const caller = new AbortController();
  const process = world.process('a', {
    onEvent: ({ type }) => {
      if (type === 'leading') caller.abort();
    },
  });
  const leading = candidateOf(process).election.acquire({ signal: caller.signal });
  expect(await time.settled(outcomeOf(leading))).toBe('ABORTED');
  expect(leaseOf(world).spec?.holderIdentity).toBe('');
});

it('run() starts no work after an abort, whichever microtask after the win it falls into', async () => {
  const outcomes = new Set<string>();
  for (let delay = 0; delay < 20; delay += 1) {
    const { world, time } = new World();
    const caller = new AbortController();
    const abortAfter = (left: number): void =>
      left === 0 ? caller.abort() : queueMicrotask(() => abortAfter(left - 1));
    const process = world.process('a', {
      onEvent: ({ type }) => {
        if (type === 'leading') abortAfter(delay);
      },
    });
    let outcome = 'skipped';
    const work = (): void => {
      outcome = caller.signal.aborted ? 'started late' : 'started';
      caller.abort();
    };
    await time.settled(candidateOf(process).election.run(work, { signal: caller.signal }));
    expect(leaseOf(world).spec?.holderIdentity).toBe('');
    outcomes.add(outcome);
  }
  expect([...outcomes]).toEqual(['skipped', 'started']);
});

it('run() returns if it is aborted while a webhook rejects its writes', async () => {
  const { world, time, election } = soleCandidate();
  const message = 'admission webhook "policy.example" denied the request: frozen';
  world.injectEach(on('a', 'create'), { ...FORBIDDEN, message });
  const caller = new AbortController();
  const work = vi.fn();
  const running = election.run(work, { signal: caller.signal });
  await time.advance(MINUTE);
  caller.abort();
  await time.settled(running, 100);
  expect(work).not.toHaveBeenCalled();
});

it('a candidate still succeeds a dead leader if the Lease is deleted during its read', async () => {
  const { world, time, store, a, waiting } = await contested(1_000);
  a.process.host.cut = true;
  const from = time.now;
  world.injectOnce(
    (request) => on('b', 'get', 'controller')(request) && time.now - from > 13_000,
    { kind: 'slow', there: 10, back: 10 },
    () => store.removeByHand('controller'),
  );
  expect((await time.settled(waiting)).valid).toBe(true);
});

it('a leader counts as having a term until its release is written', async () => {
  const { time, a, b, term } = await withLeader();
  expect([a.election.hasTerm, b.election.hasTerm]).toEqual([true, false]);
  const resigning = term.resign();
  expect([term.valid, a.election.hasTerm]).toEqual([false, true]);
  await time.settled(resigning);
  expect(a.election.hasTerm).toBe(false);
});

describe('a leader that resigns after its Lease was deleted', () => {
  async function deleted() {
    const { world, time, store, a } = new World();
    const term = await time.settled(a.election('Billing/EU').acquire());
    const name = must(store.names()[0]);
    store.removeByHand(name);
    return { world, time, store, term, name };
  }

  it('writes a temporary notice with the original name of the election', async () => {
    const { time, store, term, name } = await deleted();
    const resigning = term.resign();
    await time.advance(50);
    expect(store.peek(name)?.metadata.annotations?.[NAME_ANNOTATION]).toBe('Billing/EU');
    await time.settled(resigning);
    expect(store.names()).toEqual([]);
  });

  it('does not retry a notice that fails', async () => {
    const { world, time, term, name } = await deleted();
    world.injectOnce(on('a', 'create'), FAILS);
    await time.settled(term.resign());
    expect(world.requestsOn(name).slice(-2)).toEqual(['a get', 'a create']);
  });
});

it('a candidate reports a terminating Lease once, even if the Lease changes', async () => {
  const { time, store, b, term } = await withLeader();
  await time.settled(term.resign());
  store.editByHand('controller', { finalizers: ['example.com/backup'] });
  store.removeByHand('controller');
  const leading = b.lead();
  await time.advance(1_000);
  store.editByHand('controller', { labels: { team: 'billing' } });
  await time.advance(1_000);
  expect(b.process.eventsOf('api-trouble')).toHaveLength(1);
  store.editByHand('controller', { finalizers: [] });
  expect((await time.settled(leading)).valid).toBe(true);
});
