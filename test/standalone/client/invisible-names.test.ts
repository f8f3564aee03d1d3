import { describe, expect, test } from 'vitest';
import type { Leasehold } from '../../../src/index.ts';
import { leaseName } from '../../../src/protocol/lease-name.ts';
import { NAME_ANNOTATION } from '../../../src/protocol/lease.ts';
import { TestCluster } from '../../../src/testing/index.ts';
import { visibleName } from '../../../src/util/invisible-characters.ts';
import { failure } from '../support/diagnostics.ts';
import { must } from '../support/world/helpers.ts';

test.each(['a/b\n', 'a/b\r\n', ' a/b', 'a/b\t', 'a/b\u00a0', '\ufeffa/b', 'a\n/b', 'a/\u200bb'])(
  'the name %j looks like a/b',
  (name) => {
    expect(visibleName(name)).toBe('a/b');
  },
);

test('other invisible characters are part of a name', async () => {
  await using cluster = new TestCluster();
  const { leasehold } = cluster.process('a');
  for (const name of ['x', 'x ', 'x\ny', 'x\u200b']) {
    expect(await cluster.settled(leasehold.lock(name).tryAcquire())).toMatchObject({ valid: true });
  }
});

describe.each([
  ['x\n', String.raw`"x\n" ends with a line break`],
  ['x\r', String.raw`"x\r" ends with a line break`],
  ['\ufeffx', String.raw`"\u{feff}x" starts with a byte order mark`],
])('the name %j', (name, message) => {
  test.for<[string, (client: Leasehold) => unknown]>([
    ['a lock', (client) => client.lock(name)],
    ['a read-write lock', (client) => client.readWriteLock(name)],
    ['a semaphore', (client) => client.semaphore(name, { permits: 1 })],
    ['lockAll', (client) => client.lockAll(['a', name])],
    ['lockAll with an iterator', (client) => client.lockAll(['a', name].values() as never)],
    ['an election', (client) => client.election(name)],
    ['a job', (client) => client.job(name, { every: '1h', atMost: '1m' })],
    ['shards', (client) => client.shards(name, { count: 1 })],
    ['a group', (client) => client.group(name)],
    ['a counter', (client) => client.counter(name)],
    ['a latch', (client) => client.latch(name, { count: 1 })],
    ['a barrier', (client) => client.barrier(name, { parties: 1 })],
    ['a lock server', (client) => client.server('s').lock(name)],
  ])('is rejected by %s', async ([, use]) => {
    await using cluster = new TestCluster();
    expect(() => use(cluster.process('a').leasehold)).toThrow(failure('INVALID_ARGUMENT', message));
  });
});

test('a stored counter with a rejected name stays reachable by the name of its Lease', async () => {
  await using cluster = new TestCluster();
  const name = leaseName('invoices\n');
  await cluster.settled(cluster.process('a').leasehold.counter(name.lease).add(41));
  const { store } = cluster.handler;
  const { metadata, ...stored } = must(store.get('leases', `default/${name.lease}`));
  const annotations = { ...metadata.annotations, [NAME_ANNOTATION]: name.original };
  store.put('leases', { ...stored, metadata: { ...metadata, annotations } });
  expect(await cluster.settled(cluster.process('b').leasehold.counter(name.lease).add(1))).toBe(42);
});
