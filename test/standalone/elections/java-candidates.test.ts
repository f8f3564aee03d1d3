import { beforeEach, expect, test } from 'vitest';
import { microTime } from '../../../src/protocol/lease.ts';
import { wallTimeOf } from '../../../src/testing/virtual/host.ts';
import { electionLease, OperatorWorld } from '../operator/operator-world.ts';
import { MINUTE } from '../support/world/helpers.ts';

const JAVA = 'Kubernetes Java Client';

let world: OperatorWorld;

beforeEach(async () => {
  world = new OperatorWorld();
  await world.createLease(electionLease('x', '', { 'leasehold.dev/reclaim': 'enabled' }));
});

const holder = () => world.lease('x')?.spec?.holderIdentity;

async function leadAs(manager: string): Promise<void> {
  await world.time.advance(1_000);
  const now = microTime(wallTimeOf(world.time));
  const leaseTransitions = (world.lease('x')?.spec?.leaseTransitions ?? 0) + 1;
  const spec = { holderIdentity: 'other', acquireTime: now, renewTime: now, leaseTransitions };
  await world.patchLease('x', { spec }, manager);
  await world.time.advance(2_000);
}

async function leadWithLeasehold() {
  const process = world.process('own', '');
  await world.time.settled(process.leasehold.election('x').acquire(), MINUTE);
  await world.time.advance(5_000);
  return process;
}

async function holderAfterOwnTerm() {
  await world.time.settled((await leadWithLeasehold()).leasehold.close());
  return holder();
}

test.each([
  [JAVA, undefined],
  ['manager', ''],
])(
  'the operator releases a term of %s with the holder %j, even if Java has led earlier',
  async (manager, expected) => {
    world.leader();
    await leadAs(JAVA);
    world.crash(await leadWithLeasehold());
    const pod = await world.pod('other');
    await leadAs(manager);
    await world.die(pod);
    await world.time.advance(4_000);
    expect(holder()).toBe(expected);
  },
);

test.each([
  ['expired', {}],
  ['was released', { holderIdentity: null, acquireTime: null, renewTime: null }],
])('after a term of Java that %s, only the next release omits the holder', async (_, spec) => {
  await leadAs(JAVA);
  await world.patchLease('x', { spec }, JAVA);
  expect(await holderAfterOwnTerm()).toBeUndefined();
  expect(await holderAfterOwnTerm()).toBe('');
});

test('a Java program that only labels the Lease does not count as a candidate', async () => {
  await world.patchLease('x', { metadata: { labels: { team: 'a' } } }, JAVA);
  expect(await holderAfterOwnTerm()).toBe('');
});
