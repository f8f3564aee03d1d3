import { expect, it } from 'vitest';
import { hasJavaCandidates } from '../../../src/protocol/java-candidates.ts';
import { lastTerm } from '../../../src/protocol/last-term.ts';
import { wallTimeOf } from '../../../src/testing/virtual/host.ts';
import { must } from '../support/world/helpers.ts';
import { RestoredWorld } from './fixture.ts';

it.each([
  ['election', 15],
  ['leader-pod', 15],
  ['after-java', 15],
  ['timing', 60],
])('the leader of the fixture %s is replaced after %i s', async (name, duration) => {
  const world = await RestoredWorld.open(name);
  const [term, seconds] = await world.timed(world.client.election('leader').acquire());
  expect(seconds).toBeGreaterThanOrEqual(duration);
  expect(term.fence).toBeGreaterThan(world.storedToken('term'));
});

it('the lock of a stored leader that names its session passes on without a second TTL', async () => {
  const world = await RestoredWorld.open('leader-session');
  const term = await world.settled(world.client.election('leader').acquire());
  const [held, seconds] = await world.timed(world.client.lock('x').acquire());
  expect(Math.floor(seconds)).toBe(7);
  expect(term.fence).toBeGreaterThan(world.storedToken('term'));
  expect(held.fence).toBeGreaterThan(world.storedToken('x'));
});

it('a stored last term is readable, and the next term begins without a TTL', async () => {
  const world = await RestoredWorld.open('last-term');
  expect(lastTerm(must(world.lease('leader')))).toMatchObject({ reason: 'stopped' });
  const [term, seconds] = await world.timed(world.client.election('leader').acquire());
  expect(seconds).toBeLessThan(15);
  expect(term.fence).toBeGreaterThan(world.storedToken('term'));
});

it('the operator ends a stored term when the container of its stored Pod has ended', async () => {
  const world = await RestoredWorld.open('leader-pod');
  await world.operate();
  const { uid = '' } = must(world.handler.store.get('pods', 'default/old')).metadata;
  const pod = { ...world.process('old', uid, 'main'), startedAt: wallTimeOf(world.time) - 5_000 };
  await world.time.advance(2_000);
  await world.die(pod);
  await world.time.advance(6_000);
  expect(world.lease('leader')?.spec?.holderIdentity).toBe('');
});

it('a stored term is known to follow one of the Java client', async () => {
  const world = await RestoredWorld.open('after-java');
  expect(hasJavaCandidates(must(world.lease('leader')))).toBe(true);
});

it('the operator honours a stored crashDelay of 0, for a term and for a lock', async () => {
  const world = await RestoredWorld.open('crash-delay');
  await world.operate();
  const { uid = '' } = must(world.handler.store.get('pods', 'default/old')).metadata;
  const pod = { ...world.process('old', uid, 'main'), startedAt: wallTimeOf(world.time) - 10_000 };
  await world.time.advance(2_000);
  await world.die(pod);
  const [[term, held], seconds] = await world.timed(
    Promise.all([world.client.election('leader').acquire(), world.client.lock('x').acquire()]),
  );
  expect(seconds).toBeLessThan(1);
  expect(term.fence).toBeGreaterThan(world.storedToken('term'));
  expect(held.fence).toBeGreaterThan(world.storedToken('x'));
});

it('the successor of a stored term waits for its crash delay', async () => {
  const world = await RestoredWorld.open('stored-delays');
  const [term, seconds] = await world.timed(world.client.election('leader').acquire());
  expect(Math.floor(seconds)).toBe(3);
  expect(term.fence).toBeGreaterThan(world.storedToken('term'));
});
