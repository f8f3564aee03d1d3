import { beforeEach, expect, it } from 'vitest';
import { CRASH_DELAY_ANNOTATION, SECRET_ANNOTATION } from '../../../src/protocol/lease.ts';
import { OperatorWorld, type TestOperator } from './operator-world.ts';

let world: OperatorWorld;
let operator: TestOperator;

beforeEach(async () => {
  world = new OperatorWorld();
  operator = world.leader();
  await world.time.advance(1_000);
});

/** Starts a Pod that holds a lock and leads an election, and a rival for both. */
async function contested(name: string, ttl = 15) {
  const pod = world.process(name, (await world.pod(name)).uid, 'main', ttl);
  const take = ({ leasehold }: typeof pod) => [
    leasehold.lock(name).acquire(),
    leasehold.election(`${name}-leader`, { ttl: ttl * 1_000 }).acquire(),
  ];
  await world.time.settled(Promise.all(take(pod)));
  const rival = world.process(`after-${name}`, '');
  const takenAt = Promise.all(take(rival).map((next) => next.then(() => world.time.now)));
  await world.time.advance(5_000);
  /** Resolves with the whole seconds from now until the rival has the lock, and until it leads. */
  const takeoverSeconds = async (from = world.time.now): Promise<number[]> =>
    (await world.time.settled(takenAt)).map((at) => Math.floor((at - from) / 1_000));
  return { pod, takeoverSeconds };
}

it.each([
  { ttl: 15, crashDelayMs: undefined, seconds: 3 },
  { ttl: 300, crashDelayMs: undefined, seconds: 3 },
  { ttl: 10, crashDelayMs: undefined, seconds: 2 },
  { ttl: 15, crashDelayMs: 1_000, seconds: 1 },
  { ttl: 15, crashDelayMs: 0, seconds: 0 },
])(
  'with a TTL of $ttl s and a crashDelay of $crashDelayMs, a lock and a term pass on after $seconds s',
  async ({ ttl, crashDelayMs, seconds }) => {
    world.crashDelayMs = crashDelayMs;
    const { pod, takeoverSeconds } = await contested('a', ttl);
    await world.die(pod);
    expect(await takeoverSeconds()).toEqual([seconds, seconds]);
  },
);

it('each of two holders that die a second apart is replaced 3 s after its own death', async () => {
  const [first, second] = [await contested('first'), await contested('second')];
  const from = world.time.now;
  await world.die(first.pod);
  await world.time.advance(1_000);
  await world.die(second.pod);
  expect(await first.takeoverSeconds(from)).toEqual([3, 3]);
  expect(await second.takeoverSeconds(from)).toEqual([4, 4]);
  expect(operator.reports.filter(({ type }) => type === 'released')).toHaveLength(2);
});

it('the deletion of the Pod and its session neither shortens nor extends the delay', async () => {
  const { pod, takeoverSeconds } = await contested('a');
  const from = world.time.now;
  await world.die(pod);
  await world.time.advance(500);
  await world.deletePod(pod);
  await world.time.advance(500);
  expect(world.sessionOf('a').name).toBe('');
  expect(await takeoverSeconds(from)).toEqual([3, 3]);
});

it('a standby keeps the proof if the leader stops while the Pod is deleted', async () => {
  const standby = world.operator();
  const { pod, takeoverSeconds } = await contested('a', 300);
  const from = world.time.now;
  await world.die(pod);
  await world.time.advance(500);
  await world.deletePod(pod);
  await world.time.advance(500);
  operator.stop();
  standby.lead();
  // The new leader counts the delay of a term again.
  expect(await takeoverSeconds(from)).toEqual([3, 4]);
});

it('two replicas report a death once', async () => {
  const standby = world.operator();
  const { pod, takeoverSeconds } = await contested('a');
  await world.die(pod);
  expect(await takeoverSeconds()).toEqual([3, 3]);
  await world.time.advance(5_000);
  const types = [...operator.reports, ...standby.reports].map(({ type }) => type);
  expect(types.filter((type) => type !== 'acquired').sort()).toEqual([
    'released',
    'revoked',
    'settled',
  ]);
});

it('an operator that stops during the delay writes nothing', async () => {
  const { pod } = await contested('a');
  await world.die(pod);
  await world.time.advance(1_000);
  operator.stop();
  await world.time.advance(5_000);
  expect(world.isRevoked(pod)).toBe(false);
  expect(world.lease('a-leader')?.spec?.holderIdentity).toMatch(/^a_/);
});

it("a lock's lockDelay adds to the delay", async () => {
  const [holder, waiter] = [await world.pod('holder'), await world.pod('waiter')];
  await world.time.settled(holder.leasehold.lock('x', { lockDelay: '4s' }).acquire());
  const next = waiter.leasehold.lock('x').acquire();
  await world.time.advance(5_000);
  const from = world.time.now;
  await world.die(holder);
  await world.time.settled(next);
  expect(Math.floor((world.time.now - from) / 1_000)).toBe(7);
});

it.each([
  [CRASH_DELAY_ANNOTATION, '0', 3],
  [CRASH_DELAY_ANNOTATION, '-1ms', 3],
  [CRASH_DELAY_ANNOTATION, '99999999999999ms', 3],
  // A lock server counts the delay from the revocation.
  [SECRET_ANNOTATION, 'hash', 0],
])('a session with %s: %s is revoked after %i s', async (key, value, seconds) => {
  const { pod, takeoverSeconds } = await contested('a');
  await world.patchLease(world.sessionOf('a').name, {
    metadata: { annotations: { [key]: value } },
  });
  await world.die(pod);
  expect(await takeoverSeconds()).toEqual([seconds, 3]);
});
