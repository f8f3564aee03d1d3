import { describe, expect, test } from 'vitest';
import type { Lease } from '../../../src/protocol/lease.ts';
import { daysFromNow } from './attacks.ts';
import { guarded, thief, useGuardedPods, victim } from './pods.ts';
import type { Pod } from '../../../harness/cluster/guarded.ts';
import { NEVER_EXPIRES, PRINCIPAL, SESSION, entry, held, lock, rejectingRule } from './leases.ts';

/** Tests the guard's rules for creating a Lease. */

useGuardedPods();

const owner = (of: Pod, more: object = {}): object => ({
  apiVersion: 'v1',
  kind: 'Pod',
  name: of.name,
  uid: of.uid,
  ...more,
});

describe('creating a Lease', () => {
  const own = () => ({ 'holder.leasehold.dev/a-1': entry(thief, 'a') });
  /**
   * Leases that the guard must reject. The outer key is the guard rule that rejects the Lease, and the inner key is the
   * test name.
   */
  const cases: Record<string, Record<string, () => object>> = {
    principal: {
      'without principal': () => held(thief, { metadata: { annotations: {} } }),
      "with another pod's principal": () =>
        held(thief, { metadata: { annotations: { [PRINCIPAL]: victim.principal } } }),
      'with the user as principal': () =>
        held(thief, {
          metadata: { annotations: { [PRINCIPAL]: `user:system:serviceaccount:x:app` } },
        }),
      'for a lock held by another': () => lock({ 'holder.leasehold.dev/a-1': entry(victim, 'a') }),
      'for a lock without a holder': () => lock({}),
      'for a lock with a limit of permits': () =>
        lock({ ...own(), 'leasehold.dev/permits': 'limit=0 stated=1' }),
      'for a lock with waiters': () =>
        lock({ ...own(), 'queue.leasehold.dev/b-1': entry(thief, 'b') }),
    },
    clock: {
      'with renewTime a year ahead': () => held(thief, { spec: { renewTime: daysFromNow(365) } }),
      'with renewTime a year behind': () => held(thief, { spec: { renewTime: daysFromNow(-365) } }),
    },
    stamp: {
      'without renewTime': () => held(thief, { spec: { renewTime: null } }),
    },
    duration: {
      'with an unlimited duration': () =>
        held(thief, { spec: { leaseDurationSeconds: NEVER_EXPIRES } }),
      'without duration': () => held(thief, { spec: { leaseDurationSeconds: null } }),
    },
    transitions: {
      'with a high fencing counter': () => held(thief, { spec: { leaseTransitions: 1_000 } }),
    },
    owner: {
      'for an election with an owner': () =>
        held(thief, { metadata: { annotations: {}, ownerReferences: [owner(thief)] } }),
      'for a session of another pod': () =>
        held(thief, { metadata: { ...SESSION, ownerReferences: [owner(victim)] } }),
      'for a session with a controller': () =>
        held(thief, {
          metadata: { ...SESSION, ownerReferences: [owner(thief, { controller: true })] },
        }),
      'with a finalizer': () => held(thief, { metadata: { finalizers: ['example.com/never'] } }),
      'for a lock with an owner': () =>
        lock(own(), { metadata: { ownerReferences: [owner(thief)] } }),
    },
    spec: {
      'for a lock with a short duration': () => lock(own(), { spec: { leaseDurationSeconds: 1 } }),
    },
    size: {
      'for a lock with 17 annotations of the application': () =>
        lock({
          ...own(),
          ...Object.fromEntries(Array.from({ length: 17 }, (_, index) => [`a${index}`, 'x'])),
        }),
      'for a lock of 161 annotations': () =>
        lock(
          Object.fromEntries(
            Array.from({ length: 161 }, (_, index) => [
              `holder.leasehold.dev/a-${index + 1}`,
              entry(thief, 'a'),
            ]),
          ),
        ),
    },
  };

  const all = Object.entries(cases).flatMap(([rule, leases]) =>
    Object.entries(leases).map(([name, lease]) => [name, rule, lease] as const),
  );
  for (const [name, rule, lease] of all) {
    for (const how of ['POST', 'PUT', 'apply'] as const) {
      test(`${name} is rejected when sent by ${how}`, async () => {
        const wanted = lease() as Lease;
        const { name: target } = wanted.metadata;
        const applied = { apiVersion: 'coordination.k8s.io/v1', kind: 'Lease', ...wanted };
        const contentType = 'application/apply-patch+yaml';
        const answer =
          how === 'POST'
            ? await thief.send('POST', '', wanted)
            : how === 'PUT'
              ? await thief.send('PUT', target, wanted)
              : await thief.send('PATCH', `${target}?fieldManager=x`, applied, { contentType });
        expect(rejectingRule(answer)).toBe(rule);
        expect(await guarded.read(target)).toBeUndefined();
      });
    }
  }
});
