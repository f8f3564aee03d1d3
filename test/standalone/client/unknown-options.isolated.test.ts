import { beforeEach, expect, it } from 'vitest';
import { connect, type Leasehold } from '../../../src/index.ts';
import { TestCluster } from '../../../src/testing/index.ts';
import { failure, processWarnings } from '../support/diagnostics.ts';

let warnings: string[];
let leasehold: Leasehold;

beforeEach(() => {
  warnings = processWarnings();
  const cluster = new TestCluster();
  ({ leasehold } = cluster.process('first'));
  return () => cluster[Symbol.asyncDispose]();
});

/** Casts options so that TypeScript accepts unknown keys, which a JavaScript caller can pass. */
const untyped = (options: object): never => options as never;

it.each<[string, string, (client: Leasehold) => unknown, string]>([
  ['lock()', 'ttl', (it) => it.lock('a', untyped({ ttl: '5s' })), 'connect()'],
  ['readWriteLock()', 'ttl', (it) => it.readWriteLock('a', untyped({ ttl: '5s' })), 'connect()'],
  ['lockAll()', 'ttl', (it) => it.lockAll(['a'], untyped({ ttl: '5s' })), 'connect()'],
  [
    'semaphore()',
    'timeout',
    (it) => it.semaphore('a', untyped({ permits: 1, timeout: '5s' })),
    'run(), acquire() of a lock',
  ],
  ['election()', 'labels', (it) => it.election('a', untyped({ labels: {} })), 'connect()'],
  [
    'job()',
    'ttl',
    (it) => it.job('a', untyped({ every: '1h', atMost: '1m', ttl: '5s' })),
    'connect()',
  ],
  ['shards()', 'ttl', (it) => it.shards('a', untyped({ count: 1, ttl: '5s' })), 'connect()'],
  ['latch()', 'parties', (it) => it.latch('a', untyped({ count: 1, parties: 2 })), 'barrier()'],
  ['barrier()', 'count', (it) => it.barrier('a', untyped({ parties: 1, count: 2 })), 'shards()'],
  [
    'run() of a lock',
    'lockDelay',
    (it) => it.lock('a').run(() => undefined, untyped({ lockDelay: '5s' })),
    'lock()',
  ],
  [
    'tryAcquire() of a lock',
    'timeout',
    (it) => it.lock('a').tryAcquire(untyped({ timeout: 5 })),
    'run(), acquire() of a lock',
  ],
  [
    'add() of a counter',
    'metadata',
    (it) => it.counter('a').add(1, untyped({ metadata: {} })),
    'run(), tryRun(), acquire(), tryAcquire() of a lock',
  ],
])(
  '%s rejects the option %s, and says which function has it',
  async (what, option, call, where) => {
    await expect(Promise.resolve(leasehold).then(call)).rejects.toEqual(
      failure('INVALID_ARGUMENT', `${what} has no option ${option}: it is an option of ${where}`),
    );
  },
);

it('connect() lists its options if no function has the given one', async () => {
  const options = { kubeconfig: '/nonexistent/kubeconfig', releaseOnSigterm: true };
  await expect(connect(untyped(options))).rejects.toThrow(
    /has no option releaseOnSigterm: its options are .*releaseOnSignals/,
  );
});

it.each(['timezone', 'time_zone'])('job() corrects the spelling %s', (key) => {
  const options = { cron: '0 3 * * *', atMost: '1m', [key]: 'Asia/Tokyo' };
  expect(() => leasehold.job('a', options)).toThrow(failure('INVALID_ARGUMENT', 'write timeZone'));
});

it('an unknown option whose value is undefined is harmless', async () => {
  expect(await leasehold.lock('a').run(() => 'ran', untyped({ ttl: undefined }))).toBe('ran');
  expect(warnings).toEqual([]);
});

it('known options cause no warning', async () => {
  const { signal } = new AbortController();
  await leasehold.lock('a', { lockDelay: '1s' }).run(() => undefined, { signal, timeout: '1s' });
  await leasehold.counter('c').add(1, { signal, timeout: Infinity });
  await leasehold.election('e', { priority: 1 }).acquire({ value: 'x' });
  expect(warnings).toEqual([]);
});
