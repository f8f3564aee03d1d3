import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { emitProcessWarning } from '../../../src/client/log.ts';
import type { Leasehold } from '../../../src/index.ts';
import { TestCluster, type TestProcess } from '../../../src/testing/index.ts';
import { untilAborted } from '../../../src/util/abort.ts';
import { pause } from '../../../src/util/clock.ts';
import { contested } from '../support/world/candidates.ts';
import { MINUTE, TTL, on } from '../support/world/helpers.ts';
import { contended } from '../support/world/locked.ts';

const work = ({ signal }: { readonly signal: AbortSignal }) => untilAborted(signal);
const SESSION = /session first-\w+ seems dead, and loses its place in x.* in \d+\.\d s/;

/** What a process without a logger prints. */
function warningsOf({ events }: TestProcess): unknown[] {
  const emit = vi.spyOn(process, 'emitWarning').mockReturnValue().mockClear();
  onTestFinished(() => emit.mockRestore());
  for (const event of events) emitProcessWarning(event);
  return emit.mock.calls.map(([text]) => text);
}

describe('a wait for a dead process', () => {
  it.each<[string, (leasehold: Leasehold) => Promise<unknown>, ...RegExp[]]>([
    ['a lock', (one) => one.lock('x').run(work), /its holder first-\w+ seems dead/],
    [
      'an election',
      (one) => one.election('x').run(work),
      /its leader first\w* seems dead, and loses the Lease in 7\.5 s/,
    ],
    ['a group', (one) => one.group('x').join(), SESSION],
    ['shards', (one) => one.shards('x', { count: 2 }).run(work), SESSION],
    [
      'a job',
      (one) => one.job('x', { every: '1m', atMost: '1h' }).run(work),
      SESSION,
      /ended \(lost\): its process first died/,
    ],
  ])('is reported once, and a live process never: %s', async (_, start, ...texts) => {
    await using cluster = new TestCluster();
    const [first, second] = [cluster.process('first'), cluster.process('second')];
    for (const { leasehold } of [first, second]) {
      start(leasehold).catch(() => undefined);
      await cluster.advance('130s');
    }
    expect(warningsOf(second)).toEqual([]);
    first.crash();
    await cluster.advance('1m');
    expect(warningsOf(second)).toEqual(texts.map((text): unknown => expect.stringMatching(text)));
  });

  it('is reported after one missed renewal of a long TTL, which still applies in full', async () => {
    await using cluster = new TestCluster();
    const [first, second] = [cluster.process('first', { ttl: '5m' }), cluster.process('second')];
    await cluster.settled(first.leasehold.lock('x').acquire());
    const lock = second.leasehold.lock('x');
    lock.acquire().catch(() => undefined);
    await cluster.advance('201s');
    first.crash();
    await cluster.advance('24s');
    expect(warningsOf(second)).toEqual([]);
    await cluster.advance('4s');
    expect(warningsOf(second)).toEqual([expect.stringMatching(/seems dead, and loses it in 27\d/)]);
    await cluster.advance('265s');
    expect(cluster.holders('x')).toEqual(['first']);
  });

  it('is reported without the control characters of a name', async () => {
    await using cluster = new TestCluster();
    const [first, second] = [cluster.process('first'), cluster.process('second')];
    const name = 'x\u001b[2J';
    await cluster.settled(first.leasehold.lock(name).acquire());
    first.crash();
    await cluster.settled(second.leasehold.lock(name).acquire());
    expect(warningsOf(second)).toEqual([expect.stringContaining(String.raw`x\u{1b}[2J`)]);
  });

  it('also counts as a long wait', async () => {
    await using cluster = new TestCluster();
    const [first, second] = [cluster.process('first'), cluster.process('second')];
    await cluster.settled(first.leasehold.lock('x').acquire());
    first.crash();
    await cluster.advance('1m');
    await cluster.settled(second.leasehold.lock('x').acquire());
    const reports = second.events.filter(
      ({ type }) => type === 'holder-silent' || type === 'long-wait',
    );
    expect(reports).toMatchObject([
      { type: 'holder-silent' },
      { type: 'long-wait', waitedMs: 5_000 },
    ]);
  });

  it('is not reported by a waiter that receives no renewals from a live holder', async () => {
    const { time, b } = await contended(TTL);
    for (const watch of b.requests.watches) watch.silence();
    await time.advance(MINUTE);
    expect(b.eventsOf('holder-silent')).toEqual([]);
  });

  it('is not reported if the API server becomes slow for everybody', async () => {
    const { world, time, b, held } = await contended(TTL + 1_000);
    world.injectEach(({ verb }) => verb === 'replace', { kind: 'slow', there: 4_000, back: 1 });
    world.injectEach(on('b', 'get'), { kind: 'slow', there: 1, back: 1_200 });
    await time.advance(MINUTE);
    expect([held.valid, b.eventsOf('holder-silent')]).toEqual([true, []]);
  });

  it('is reported as soon as tryAcquire() starts to wait for proof', async () => {
    await using cluster = new TestCluster();
    const [first, second] = [cluster.process('first'), cluster.process('second')];
    await cluster.settled(first.leasehold.lock('x').acquire());
    first.crash();
    await cluster.advance('1m');
    const trying = second.leasehold.lock('x').tryAcquire();
    await cluster.advance('1s');
    expect(warningsOf(second)).toEqual([expect.stringMatching(SESSION)]);
    expect(await cluster.settled(trying)).toBeDefined();
  });

  it('is not reported by a candidate whose watch is rejected', async () => {
    const { world, time } = await contested(100);
    const { c } = world;
    world.injectEach(({ process, verb }) => process === 'c' && verb === 'watch', {
      kind: 'fail',
      status: 503,
      done: false,
    });
    void c.election('controller').acquire();
    await time.advance(2 * TTL);
    expect(c.eventsOf('leader-silent')).toEqual([]);
  });
});

it(
  'a client of a lock server reports the loss of its session only if it holds a lock',
  { tags: 'long' },
  async () => {
    await using cluster = new TestCluster();
    cluster.server('orders');
    const [holder, idle] = [cluster.process('holder'), cluster.process('idle')];
    await cluster.settled(holder.leasehold.server('orders').lock('x').acquire());
    await cluster.settled(
      idle.leasehold
        .server('orders')
        .lock('y')
        .run(() => undefined),
    );
    for (const one of [holder, idle]) one.disconnect();
    await cluster.advance('30m');
    const losses = [holder, idle].map(
      ({ events }) => events.filter(({ type }) => type === 'session-lost').length,
    );
    expect(losses).toEqual([1, 0]);
  },
);

it('a deadlock is a warning without a logger', async () => {
  await using cluster = new TestCluster();
  const [first, second] = [cluster.process('first'), cluster.process('second')];
  const take = ({ leasehold }: TestProcess, outer: string, inner: string): void => {
    const nested = async (): Promise<void> => {
      await pause(leasehold.clock, 1_000);
      await leasehold.lock(inner).run(work);
    };
    void leasehold
      .lock(outer)
      .run(nested)
      .catch(() => undefined);
  };
  take(first, 'orders', 'stock');
  take(second, 'stock', 'orders');
  await cluster.advance('2m');
  expect([...warningsOf(first), ...warningsOf(second)].join()).toMatch(/deadlock.*orders/);
});

it('a leader with another lease duration is a warning without a logger', async () => {
  await using cluster = new TestCluster();
  await cluster.settled(cluster.process('first').leasehold.election('x', { ttl: '1m' }).acquire());
  const second = cluster.process('second');
  void second.leasehold.election('x').run(work);
  await cluster.advance('5s');
  expect(warningsOf(second)).toEqual([expect.stringMatching(/election x.*duration/)]);
});
