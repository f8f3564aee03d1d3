import { describe, expect, test } from 'vitest';
import type { Lease } from '../../../src/protocol/lease.ts';
import { daysAway } from './attacks.ts';
import { guarded, thief, useCast, victim } from './cast.ts';
import type { Pod } from '../../../harness/cluster/guarded.ts';
import { NEVER_LAPSES, PRINCIPAL, SESSION, entry, held, lock, refusal } from './leases.ts';

/** What the guard asks of whoever creates a Lease. */

useCast();

const owner = (of: Pod, more: object = {}): object => ({
  apiVersion: 'v1',
  kind: 'Pod',
  name: of.name,
  uid: of.uid,
  ...more,
});

describe('creation', () => {
  const own = () => ({ 'holder.leasehold.dev/a-1': entry(thief, 'a') });
  /** By the rule that refuses them, and by name. */
  const cases: Record<string, Record<string, () => object>> = {
    principal: {
      'without principal': () => held(thief, { metadata: { annotations: {} } }),
      "with another's principal": () =>
        held(thief, { metadata: { annotations: { [PRINCIPAL]: victim.principal } } }),
      'with the user as principal': () =>
        held(thief, {
          metadata: { annotations: { [PRINCIPAL]: `user:system:serviceaccount:x:app` } },
        }),
      'of a lock held by another': () => lock({ 'holder.leasehold.dev/a-1': entry(victim, 'a') }),
      'of a lock that nobody holds': () => lock({}),
      'of a lock with waiters': () =>
        lock({ ...own(), 'queue.leasehold.dev/b-1': entry(thief, 'b') }),
    },
    clock: {
      'a year ahead': () => held(thief, { spec: { renewTime: daysAway(365) } }),
      'a year behind': () => held(thief, { spec: { renewTime: daysAway(-365) } }),
    },
    stamp: {
      undated: () => held(thief, { spec: { renewTime: null } }),
    },
    duration: {
      'for ever': () => held(thief, { spec: { leaseDurationSeconds: NEVER_LAPSES } }),
      'without duration': () => held(thief, { spec: { leaseDurationSeconds: null } }),
    },
    transitions: {
      'with a high fencing counter': () => held(thief, { spec: { leaseTransitions: 1_000 } }),
    },
    owner: {
      'of an election with an owner': () =>
        held(thief, { metadata: { annotations: {}, ownerReferences: [owner(thief)] } }),
      'of a session of another pod': () =>
        held(thief, { metadata: { ...SESSION, ownerReferences: [owner(victim)] } }),
      'of a session with a controller': () =>
        held(thief, {
          metadata: { ...SESSION, ownerReferences: [owner(thief, { controller: true })] },
        }),
      'with a finalizer': () => held(thief, { metadata: { finalizers: ['example.com/never'] } }),
      'of a lock with an owner': () =>
        lock(own(), { metadata: { ownerReferences: [owner(thief)] } }),
    },
    spec: { 'of a lock that lapses': () => lock(own(), { spec: { leaseDurationSeconds: 1 } }) },
    size: {
      'of a lock of 161 annotations': () =>
        lock(
          Object.fromEntries(
            Array.from({ length: 161 }, (_, index) => [
              `holder.leasehold.dev/a-${String(index + 1)}`,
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
      test(`${name}, by ${how}, is refused`, async () => {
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
        expect(refusal(answer)).toBe(rule);
        expect(await guarded.read(target)).toBeUndefined();
      });
    }
  }
});
