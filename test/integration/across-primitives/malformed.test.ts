import { expect, it } from 'vitest';
import type { Lease } from '../../../src/protocol/lease.ts';
import { useFixture } from '../../support/fixture.ts';
import { client, leasePath, type Client } from '../../../harness/cluster/helpers.ts';

/** Tests with Leases that have extreme sizes, dates or durations. */

const fixture = useFixture();

function user(): Promise<Client> {
  return client(fixture().cluster, fixture().namespace, { identity: 'user' });
}

async function make(name: string, lease: Partial<Lease['metadata']>, spec?: object): Promise<void> {
  const { cluster, namespace } = fixture();
  await cluster.expect('POST', leasePath(namespace), {
    apiVersion: 'coordination.k8s.io/v1',
    kind: 'Lease',
    metadata: { name, ...lease },
    ...(spec ? { spec } : {}),
  });
}

const labels = { 'leasehold.dev/role': 'lock' };
const future = '9999-01-01T00:00:00.000000Z';

it('a waiter does not evict a holder whose TTL is 68 years', async () => {
  const entry =
    'v=1 session=gone-00000000 uid=00000000-0000-0000-0000-000000000000 ttl=2147483647 mode=exclusive';
  const annotations = { 'holder.leasehold.dev/0a-1': entry };
  await make('lasting', { labels, annotations });
  const { leasehold } = await user();
  const waiting = leasehold.lock('lasting').acquire({ timeout: '3s' });
  await expect(waiting).rejects.toMatchObject({ code: 'TIMEOUT' });
  expect((await fixture().mustLease('lasting')).metadata.annotations).toMatchObject(annotations);
  await leasehold.close();
});

it.each([
  ['with dates in the far future', {}, { acquireTime: future, renewTime: future }],
  [
    'with foreign annotations up to the size limit',
    { annotations: { 'example.com/large': 'x'.repeat(255_000) } },
    undefined,
  ],
])('a lock without a holder can be acquired from a Lease %s', async (what, metadata, spec) => {
  const name = what.replaceAll(' ', '-');
  await make(name, { labels, ...metadata }, spec);
  const { leasehold } = await user();
  const held = await leasehold.lock(name).acquire();
  expect(held.valid).toBe(true);
  await held.release();
  await leasehold.close();
});

it('given a Lease at its annotation size limit, acquire fails with API_ERROR and the holder keeps the lock', async () => {
  const [holder, other] = [await user(), await user()];
  const held = await holder.leasehold.lock('full').acquire();
  const own = (await fixture().mustLease('full')).metadata.annotations ?? {};
  const used = Object.entries({ ...own, 'example.com/large': '' })
    .flat()
    .join('').length;
  const { cluster, namespace } = fixture();
  await cluster.expect('PATCH', leasePath(namespace, 'full'), {
    metadata: { annotations: { 'example.com/large': 'x'.repeat(262_144 - used) } },
  });
  const refused = other.leasehold.lock('full').acquire();
  await expect(refused).rejects.toMatchObject({ code: 'API_ERROR' });
  expect(held.valid).toBe(true);
  await held.release();
  await Promise.all([holder, other].map(({ leasehold }) => leasehold.close()));
});

it('given a renewTime in the far future, a candidate takes over after one lease duration on its own clock', async () => {
  const spec = { holderIdentity: 'gone', leaseDurationSeconds: 1 };
  await make('odd-election', {}, { ...spec, acquireTime: future, renewTime: future });
  const { leasehold } = await user();
  const times = { leaseDuration: '3s', renewDeadline: '2s', retryPeriod: '500ms' } as const;
  const startedAt = performance.now();
  const term = await leasehold.election('odd-election', times).acquire();
  expect(performance.now() - startedAt).toBeGreaterThan(2_900);
  await term.resign();
  expect((await fixture().mustLease('odd-election')).spec).toMatchObject({
    holderIdentity: '',
    leaseDurationSeconds: 1,
    leaseTransitions: 1,
  });
  await leasehold.close();
});
