import { expect, it } from 'vitest';
import { systemClock } from '../../../src/kube/system-clock.ts';
import type { Lease } from '../../../src/protocol/lease.ts';
import { change, type Sight } from '../../../src/kube/lease/compare-and-swap.ts';
import { done, notFound } from '../sim/world/answers.ts';

const lease: Lease = { metadata: { name: 'x', uid: 'u', resourceVersion: '1' } };
const clock = systemClock();
const pace = { met: () => 0, conflict: () => 0, over: () => undefined };

function sight(known: Lease | undefined, read: () => ReturnType<Sight['read']>): Sight {
  return { name: 'x', version: 1n, changes: 1, state: () => ({ lease: known }), read };
}

it('the write of a change starts synchronously after the decision', async () => {
  const happened: string[] = [];
  const view = sight(lease, () => Promise.reject(new Error('not read')));
  await change<undefined>({ view, clock, pace }, () => {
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

it('a Lease from the watch cache is not fresh after a read returned 404', async () => {
  const view = sight(lease, () => Promise.resolve(notFound('x')));
  const looks: boolean[] = [];
  await change<undefined>({ view, clock, pace }, (_, { isFresh }) => {
    looks.push(isFresh);
    return looks.length === 1 ? 'read' : { result: undefined };
  });
  expect(looks).toEqual([false, false]);
});
