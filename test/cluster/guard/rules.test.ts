import { describe, expect, test } from 'vitest';
import type { Lease } from '../../../src/protocol/lease.ts';
import { connect } from '../../../src/index.ts';
import { applicationRules } from '../../../harness/cluster/application.ts';
import { client, until } from '../../../harness/cluster/helpers.ts';
import { attack, daysFromNow, now } from './attacks.ts';
import { guarded, thief, useGuardedPods, victim } from './pods.ts';
import {
  PRINCIPAL,
  create,
  entry,
  uniqueName,
  granted,
  held,
  isDone,
  lock,
  rejectingRule,
  session,
} from './leases.ts';

/** Tests the guard's rules for holders and their successors. */

useGuardedPods();

describe('a holder', () => {
  test.each([
    ['clock', { spec: { renewTime: daysFromNow(365) } }],
    ['clock', { spec: { renewTime: daysFromNow(-365) } }],
    ['stamp', { metadata: { labels: { edit: 'without-a-renewal' } } }],
    ['duration', { spec: { renewTime: daysFromNow(0), leaseDurationSeconds: 3_601 } }],
    ['transitions', { spec: { renewTime: daysFromNow(0), leaseTransitions: 7 } }],
    [
      'transitions',
      { spec: { renewTime: daysFromNow(0), holderIdentity: '', leaseTransitions: 7 } },
    ],
    [
      'principal',
      { metadata: { annotations: { [PRINCIPAL]: null } }, spec: { renewTime: daysFromNow(0) } },
    ],
    ['stamp', { metadata: { managedFields: [{}] } }],
  ])('violates the guard rule %s by writing %j', async (rule, change) => {
    const lease = await create(victim, held(victim));
    const answer = await attack(victim, lease, change);
    expect(rejectingRule(answer)).toBe(rule);
    expect(await guarded.read(lease.metadata.name)).toEqual(lease);
  });

  test('can renew and release its Lease, and any pod may delete the released Lease', async () => {
    const lease = await create(victim, held(victim));
    const renewed = await attack(victim, lease, { spec: { renewTime: now() } });
    expect(renewed.status).toBe(200);
    const release = { spec: { holderIdentity: '', leaseDurationSeconds: 1, renewTime: now() } };
    const released = await attack(victim, renewed.body, release);
    expect(released.status).toBe(200);
    expect((await thief.send('DELETE', lease.metadata.name)).status).toBe(200);
  });

  test('can end its session, and no pod can reactivate the ended session', async () => {
    const lease = await session(victim);
    const ended = await attack(victim, lease, { spec: { holderIdentity: '' } }, 'merge patch');
    expect(ended.status).toBe(200);
    for (const who of [victim, thief]) {
      const change = {
        metadata: { annotations: { [PRINCIPAL]: who.principal } },
        spec: { holderIdentity: who.name, renewTime: now(), leaseTransitions: 1 },
      };
      expect(rejectingRule(await attack(who, ended.body, change))).toBe('free');
    }
  });
});

test('given a full queue, the guard rejects new waiters but checks a handover within its CEL cost budget', async () => {
  const waiting = (size: number): object =>
    Object.fromEntries(
      Array.from({ length: size }, (_, index) => [
        `queue.leasehold.dev/q-${index + 1}`,
        `${entry(thief, 'q')} x=${'y'.repeat(300)}`,
      ]),
    );
  const annotations = { 'holder.leasehold.dev/a-1': entry(victim, 'a'), ...waiting(150) };
  // Create the oversized lock as the administrator, who has the verb `steal` and can therefore bypass the guard.
  const full = await guarded.force(lock(annotations));
  const join = { metadata: { annotations: { 'queue.leasehold.dev/c-1': entry(thief, 'c') } } };
  expect(rejectingRule(await attack(thief, full, join, 'merge patch'))).toBe('full');
  const grant = {
    metadata: {
      annotations: {
        'holder.leasehold.dev/a-1': null,
        'queue.leasehold.dev/q-1': null,
        'holder.leasehold.dev/q-1': granted(full, `${entry(thief, 'q')} x=${'y'.repeat(300)}`),
      },
    },
    spec: { renewTime: now() },
  };
  expect((await attack(victim, full, grant)).status).toBe(200);
});

describe("the API server's clock, as the guard uses it,", () => {
  const duration = 2;
  const take = (lease: Lease): object => ({
    ...lease,
    metadata: { ...lease.metadata, annotations: { [PRINCIPAL]: thief.principal } },
    spec: {
      ...lease.spec,
      holderIdentity: 'thief',
      renewTime: now(),
      acquireTime: now(),
      leaseTransitions: 1,
    },
  });

  test('decides when a Lease may be taken over and when a session may be revoked', async () => {
    const spec = { leaseDurationSeconds: duration };
    const started = performance.now();
    const election = await create(victim, held(victim, { spec }));
    const silent = await session(victim, { spec });
    const revoke = (): object => ({
      ...silent,
      spec: { ...silent.spec, holderIdentity: '', renewTime: now() },
    });
    const taken = await until(
      () => thief.send('PUT', election.metadata.name, take(election)),
      ({ status, body }) => {
        if (status !== 200) expect(body.message).toContain('leasehold-guard/held');
        return status === 200;
      },
    );
    expect(performance.now() - started).toBeGreaterThan(duration * 1_000);
    expect(taken.body.spec?.leaseTransitions).toBe(1);
    const revoked = await until(() => thief.send('PUT', silent.metadata.name, revoke()), isDone);
    expect(revoked.body.spec?.holderIdentity).toBe('');
  });

  test('cannot be manipulated by repeated requests to resign, because only one request is allowed per renewal', async () => {
    const lease = await create(victim, held(victim));
    const ask = { metadata: { annotations: { 'leasehold.dev/resign': 'victim/0' } } };
    const path = `${lease.metadata.name}?fieldManager=ask`;
    expect((await thief.merge(path, ask)).status).toBe(200);
    for (const text of ['victim/1', null]) {
      const again = { metadata: { annotations: { 'leasehold.dev/resign': text } } };
      expect(rejectingRule(await thief.merge(path, again))).toBe('held');
    }
  });
});

test('exempting an election from the guard, for example for client-go, requires the RBAC verb `steal`', async () => {
  const off = { 'leasehold.dev/guard': 'off' };
  const bare = (): { metadata: object; spec: object } => ({
    metadata: { name: uniqueName(), labels: off },
    spec: { holderIdentity: 'client-go', leaseDurationSeconds: 15, renewTime: now() },
  });
  expect(rejectingRule(await thief.send('POST', '', bare()))).toBe('label');
  const lease = await guarded.force(bare());
  const renewed = await attack(victim, lease, { spec: { renewTime: now() } });
  expect(renewed.status).toBe(200);
  const guard = { metadata: { labels: { 'leasehold.dev/guard': null } } };
  expect(rejectingRule(await attack(thief, renewed.body, guard))).toBe('label');
});

test("a client outside a Pod learns its user name from the guard's error message, and then acquires the lock", async () => {
  const { cluster, namespace } = guarded;
  await cluster.grant(namespace, { kind: 'User', name: 'alice smith' }, applicationRules());
  const kubeconfig = await guarded.kubeconfigOf('alice smith');
  const leasehold = await connect({ kubeconfig, namespace, checkPermissions: false });
  const taken = await leasehold.lock('by-hand').acquire();
  expect(JSON.stringify(await guarded.read('by-hand'))).toContain('principal=user:alice%20smith ');
  await taken.release();
  const term = await leasehold.election('led-by-hand').acquire();
  await term.resign();
  await leasehold.close();
  expect(await guarded.read('by-hand')).toBeUndefined();
});

test('the role label cannot be changed on a counter, or on an election without a leader', async () => {
  const { leasehold } = await client(guarded.cluster, guarded.namespace, {
    kubeconfig: victim.kubeconfig,
  });
  await leasehold.counter('seal').add(1);
  for (const role of [null, 'lock', 'session']) {
    const body = { metadata: { labels: { 'leasehold.dev/role': role } } };
    const answer = await thief.merge('seal', body);
    expect(answer.body.message).toContain('leasehold-guard/role');
  }
  const now = new Date().toISOString().replace('Z', '000Z');
  const times = { acquireTime: now, renewTime: now };
  const election = { holderIdentity: '', leaseDurationSeconds: 1, leaseTransitions: 1, ...times };
  await victim.send('POST', '', { metadata: { name: 'election' }, spec: election });
  const body = { metadata: { labels: { 'leasehold.dev/role': 'state' } } };
  const answer = await thief.merge('election', body);
  expect(answer.body.message).toMatch(/leasehold-guard\/(role|free)/);
  await leasehold.close();
});

test('in warn mode, the guard warns only about requests that it would reject in enforcing mode', async () => {
  const { cluster } = guarded;
  const namespace = await cluster.createNamespace();
  await guarded.label({ 'leasehold.dev/guard': 'warn' }, namespace);
  const pod = await guarded.pod('app', 'app', namespace);

  const ofClientGo = held(pod, { metadata: { name: 'controller', annotations: {} } });
  const warned = await until(
    () => pod.send('POST', '?dryRun=All', ofClientGo),
    // The API server's cache sees the namespace label with a short delay.
    ({ headers }) => headers.warning !== undefined,
  );
  expect(warned.status).toBe(201);
  expect(warned.headers.warning).toContain('leasehold-guard/principal');
  const stray = await pod.send('POST', '', lock({}));
  expect(stray.status).toBe(201);
  expect(stray.headers.warning).toContain('leasehold-guard/principal');
  expect((await pod.send('POST', '', held(pod))).headers.warning).toBeUndefined();
  await cluster.deleteNamespace(namespace);
});
