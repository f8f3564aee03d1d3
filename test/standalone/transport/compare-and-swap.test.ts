import { expect, it } from 'vitest';
import { systemClock } from '../../../src/kube/system-clock.ts';
import type { Lease } from '../../../src/protocol/lease.ts';
import { change, type LeaseSource } from '../../../src/kube/lease/compare-and-swap.ts';
import { done, notFound } from '../sim/world/responses.ts';

const lease: Lease = { metadata: { name: 'x', uid: 'u', resourceVersion: '1' } };
const clock = systemClock();
const backoff = { onFailure: () => 0, onConflict: () => 0, reset: () => undefined };

function fakeLeaseSource(
  known: Lease | undefined,
  read: () => ReturnType<LeaseSource['read']>,
): LeaseSource {
  return { name: 'x', version: 1n, changes: 1, state: () => ({ lease: known }), read };
}

it('change() sends the write synchronously when its callback returns one, before any other microtask runs', async () => {
  const happened: string[] = [];
  const view = fakeLeaseSource(lease, () => Promise.reject(new Error('not read')));
  await change<undefined>({ view, clock, backoff }, () => {
    queueMicrotask(() => happened.push('something else'));
    return {
      write: () => {
        happened.push('written');
        return Promise.resolve(done(lease, 0));
      },
      done: () => undefined,
    };
  });
  expect(happened).toEqual(['written', 'something else']);
});

it('change() does not mark a cached Lease as up to date after a read has returned 404', async () => {
  const view = fakeLeaseSource(lease, () => Promise.resolve(notFound('x')));
  const looks: boolean[] = [];
  await change<undefined>({ view, clock, backoff }, (_, { isFresh }) => {
    looks.push(isFresh);
    return looks.length === 1 ? 'read' : { result: undefined };
  });
  expect(looks).toEqual([false, false]);
});
