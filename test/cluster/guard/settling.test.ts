import { expect, test } from 'vitest';
import { attack, now } from './attacks.ts';
import { guarded, thief, useGuardedPods, victim } from './pods.ts';
import { endedHolders } from './ended-holders.ts';
import { PRINCIPAL, create, entry, granted, held, lock, rejectingRule, session } from './leases.ts';

/** Tests who may remove another pod as the holder of a lock or Lease, and when. */

useGuardedPods();

endedHolders();

test('overriding the guard needs the RBAC verb `steal`, and returns a warning that names the holder', async () => {
  const rescuer = await guarded.pod('rescuer', 'rescuer');
  const lease = await create(victim, held(victim));
  const change = { spec: { holderIdentity: '', renewTime: now() } };
  expect(rejectingRule(await attack(rescuer, lease, change))).toBe('held');
  await guarded.allow('rescuer', 'steal');
  const stolen = await attack(rescuer, lease, change);
  expect(stolen.status).toBe(200);
  expect(stolen.headers.warning).toContain('leasehold-guard/steal');
  expect(stolen.headers.warning).toContain(victim.name);
});

test("the RBAC verb `settle` allows revoking sessions and releasing other pods' Leases, but not taking those Leases over", async () => {
  const operator = await guarded.pod('operator', 'operator');
  await guarded.allow('operator', 'settle');
  const lease = await create(victim, held(victim));
  const take = {
    metadata: { annotations: { [PRINCIPAL]: operator.principal } },
    spec: { holderIdentity: 'operator', renewTime: now(), leaseTransitions: 1 },
  };
  expect(rejectingRule(await attack(operator, lease, take))).toBe('held');
  const change = { spec: { holderIdentity: '', renewTime: now() } };
  expect((await attack(operator, lease, change)).status).toBe(200);
  const lives = await session(victim);
  const ended = { spec: { holderIdentity: '' } };
  expect((await attack(operator, lives, ended, 'merge patch')).status).toBe(200);
  const waiting = {
    'holder.leasehold.dev/a-1': entry(victim, 'a'),
    'queue.leasehold.dev/c-1': entry(thief, 'c'),
    'queue.leasehold.dev/d-1': entry(thief, 'd'),
  };
  const queued = await guarded.force(lock(waiting));
  const dropped = await attack(operator, queued, {
    metadata: { annotations: { 'queue.leasehold.dev/c-1': null } },
    spec: { renewTime: now() },
  });
  expect(dropped.status).toBe(200);
  const reclaimed = {
    'holder.leasehold.dev/a-1': null,
    'queue.leasehold.dev/d-1': null,
    'holder.leasehold.dev/d-1': granted(dropped.body, entry(thief, 'd')),
  };
  const settled = { metadata: { annotations: reclaimed }, spec: { renewTime: now() } };
  expect((await attack(operator, dropped.body, settled)).status).toBe(200);
  const locked = await create(victim, lock({ 'holder.leasehold.dev/a-1': entry(victim, 'a') }));
  expect((await operator.send('DELETE', locked.metadata.name)).status).toBe(200);
});
