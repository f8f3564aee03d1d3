import { expect, test } from 'vitest';
import type { Lease } from '../../../src/protocol/lease.ts';
import { thief, useGuardedPods, victim } from './pods.ts';
import {
  attempt,
  createLockWith,
  holderKey,
  accepted,
  put,
  queueKey,
  type Attempt,
} from './lock-entries.ts';
import type { LeaseResponse, Pod } from '../../../harness/cluster/guarded.ts';
import { rejectingRule } from './leases.ts';

/**
 * Tests two kinds of writes to a held lock. Only a holder may change its own metadata. Any pod may add a release
 * request, which asks the holder to release the lock.
 */

useGuardedPods();

test('a holder may change its own metadata', async () => {
  const held = await attempt(victim, 'exclusive');
  const locked = await createLockWith([held]);
  const text = locked.metadata.annotations?.[holderKey(held)] ?? '';
  const said = await put(victim, locked, { [holderKey(held)]: `${text} data={"why":"a\\u0020b"}` });
  accepted(said);
  accepted(await put(victim, said.body, { [holderKey(held)]: `${text} data={}` }));
});

test('a holder may not write unreadable metadata or change other fields of its entry', async () => {
  const held = await attempt(victim, 'exclusive');
  const locked = await createLockWith([held]);
  const text = locked.metadata.annotations?.[holderKey(held)] ?? '';
  for (const changed of [
    `${text} data={} data={}`,
    `${text} data="${'x'.repeat(700)}"`,
    `${text} date={}`,
    text.replace('ttl=120', 'ttl=3600 data={}'),
  ]) {
    const answer = await put(victim, locked, { [holderKey(held)]: changed });
    expect(rejectingRule(answer)).toBe('holder');
  }
});

test('a holder may not change the metadata of another holder of the same lock', async () => {
  const [held, own] = [await attempt(victim, 'shared'), await attempt(thief, 'shared')];
  const locked = await createLockWith([held, own]);
  const text = locked.metadata.annotations?.[holderKey(held)] ?? '';
  const answer = await put(thief, locked, { [holderKey(held)]: `${text} data={"why":"none"}` });
  expect(rejectingRule(answer)).toBe('holder');
});

const requestKey = ({ id }: Attempt): string => `release.leasehold.dev/${id}`;

/**
 * Adds an annotation that asks the holder to release the lock. Like a real client, leaves all other fields unchanged.
 */
function requestRelease(
  pod: Pod,
  locked: Lease,
  annotations: Record<string, unknown>,
): Promise<LeaseResponse> {
  return put(pod, locked, annotations, { renewTime: locked.spec?.renewTime });
}

test('any pod may ask a holder to release its lock, and that request is immutable until the lock is released', async () => {
  const [held, waits] = [await attempt(victim, 'exclusive'), await attempt(victim, 'exclusive', 2)];
  const locked = await createLockWith([held], [waits]);
  const asked = await requestRelease(thief, locked, { [requestKey(held)]: 'a deployment waits' });
  accepted(asked);
  for (const changed of ['another reason', null]) {
    const answer = await requestRelease(thief, asked.body, { [requestKey(held)]: changed });
    expect(rejectingRule(answer)).toBe('queue');
    const byItself = await put(victim, asked.body, { [requestKey(held)]: changed });
    expect(rejectingRule(byItself)).toBe('annotations');
  }
  const gone = { [holderKey(held)]: null, [requestKey(held)]: null, [queueKey(waits)]: null };
  accepted(await put(victim, asked.body, gone, { holderIdentity: '' }));
});

test('a request to release a lock must be short, must name a holder, and must be the only change in the write', async () => {
  const [held, waits] = [await attempt(victim, 'exclusive'), await attempt(victim, 'exclusive', 2)];
  const locked = await createLockWith([held], [waits]);
  const refused = async (annotations: Record<string, unknown>, rule: string): Promise<void> => {
    expect(rejectingRule(await requestRelease(thief, locked, annotations))).toBe(rule);
  };
  await refused({ [requestKey(waits)]: '' }, 'annotations');
  await refused({ 'release.leasehold.dev/none-1': '' }, 'annotations');
  await refused({ [requestKey(held)]: 'x'.repeat(300) }, 'annotations');
  await refused({ [requestKey(held)]: '', [queueKey(waits)]: null }, 'settle');
  const answer = await put(thief, locked, { [requestKey(held)]: '' });
  expect(rejectingRule(answer)).toBe('queue');
});
