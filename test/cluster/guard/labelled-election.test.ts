import { describe, expect, test } from 'vitest';
import { until } from '../../../harness/cluster/helpers.ts';
import { attack, now, type Change } from './attacks.ts';
import { attemptsOf } from './attempts.ts';
import { ENFORCED, Guarded } from '../../../harness/cluster/guarded.ts';
import { guarded, thief, useGuardedPods, victim } from './pods.ts';
import { LABEL, ROLE, free, labelled, led, taken } from './labelled.ts';
import { held } from './leases.ts';
import { expectRejected, rejectsAll } from './refused.ts';

/**
 * Tests attacks on an election whose Lease has the guard label. The namespace does not have the label, so only this
 * Lease is protected.
 */

useGuardedPods(() => Guarded.open('leases'));

/**
 * Changes that try to remove the guard's protection from a Lease. These attacks do not apply to a namespace that is
 * guarded as a whole.
 */
const escapes: Record<string, () => Change> = {
  'label removed': () => labelled({ [LABEL]: null }),
  'all labels removed': () => labelled(null),
  'label set to off': () => labelled({ [LABEL]: 'off' }),
  'label emptied': () => labelled({ [LABEL]: '' }),
  'label value with different capitalization': () => labelled({ [LABEL]: 'Enforced' }),
  'label removed in a takeover': () => labelled({ [LABEL]: null }, taken()),
  'label set to off in a takeover': () => labelled({ [LABEL]: 'off' }, taken()),
  'label removed in a release': () =>
    labelled({ [LABEL]: null }, { spec: { holderIdentity: '', renewTime: now() } }),
  'label removed together with a resign request': () =>
    labelled({ [LABEL]: null }, { metadata: { annotations: { 'leasehold.dev/resign': 'x/0' } } }),
  'role changed to lock': () => labelled({ [ROLE]: 'lock' }),
  'role changed to lock in a takeover': () => labelled({ [ROLE]: 'lock' }, taken()),
  'role changed to lock and label removed': () => labelled({ [ROLE]: 'lock', [LABEL]: null }),
  'role changed to session in a release': () =>
    labelled({ [ROLE]: 'session' }, { spec: { holderIdentity: '' } }),
};

const OF_LABEL = `?labelSelector=${encodeURIComponent(`${LABEL}=enforced`)}`;

describe('given an election Lease with the guard label and a leader, the guard', () => {
  rejectsAll(led, { ...attemptsOf().election, ...escapes }, [OF_LABEL]);

  test('rejects a PUT that replaces the Lease with a Lease that lacks the label', async () => {
    const lease = await led();
    const { name, resourceVersion } = lease.metadata;
    const bare = held(thief, { metadata: { name, resourceVersion } });
    await expectRejected(lease, await thief.send('PUT', name, bare), 'label');
  });

  test('cannot be bypassed through a status subresource, which Leases do not have', async () => {
    const { cluster, namespace } = guarded;
    const writer = await guarded.pod('writer', 'writer');
    const subject = { kind: 'ServiceAccount', name: 'writer', namespace } as const;
    await cluster.grant(namespace, subject, [
      {
        apiGroups: ['coordination.k8s.io'],
        resources: ['leases/status'],
        verbs: ['update', 'patch'],
      },
    ]);
    const lease = await led();
    const { name } = lease.metadata;
    const status = `${name}/status`;
    const put = await writer.send('PUT', status, { ...lease, spec: taken().spec });
    expect([put.status, (await writer.merge(status, taken())).status]).toEqual([404, 404]);
    expect(await guarded.read(name)).toEqual(lease);
  });

  test('does not let the leader remove the label, change the role or delete the Lease', async () => {
    for (const labels of [{ [LABEL]: null }, { [LABEL]: 'off' }, { [ROLE]: 'lock' }]) {
      const lease = await led();
      const change = { metadata: { labels }, spec: { renewTime: now() } };
      for (const way of ['update', 'merge patch'] as const) {
        await expectRejected(lease, await attack(victim, lease, change, way));
      }
      await expectRejected(lease, await victim.send('DELETE', lease.metadata.name));
    }
  });

  test('allows a takeover of an expired Lease, but not together with a change of the guard label or role label', async () => {
    const lease = await led(ENFORCED, 1);
    const { name } = lease.metadata;
    await until(
      () => thief.merge(`${name}?dryRun=All`, taken()),
      ({ status, body }) => {
        if (status !== 200) expect(body.message).toContain('leasehold-guard/held');
        return status === 200;
      },
    );
    for (const labels of [{ [LABEL]: null }, { [LABEL]: 'off' }, { [ROLE]: 'lock' }]) {
      const out = labelled(labels, taken());
      await expectRejected(lease, await attack(thief, lease, out));
    }
    await expectRejected(lease, await thief.send('DELETE', name), 'delete');
    expect((await attack(thief, lease, taken())).status).toBe(200);
  });
});

describe('given an election Lease with the guard label and no leader, the guard', () => {
  for (const [name, change] of Object.entries(escapes)) {
    test(`rejects: ${name}`, async () => {
      const lease = await free();
      for (const way of ['update', 'merge patch'] as const) {
        await expectRejected(lease, await attack(thief, lease, change(), way));
      }
    });
  }

  test('rejects deletion, so that the Lease cannot be recreated without the label', async () => {
    const lease = await free();
    const { name } = lease.metadata;
    for (const query of [name, `${name}?gracePeriodSeconds=0`, OF_LABEL]) {
      await expectRejected(lease, await thief.send('DELETE', query), 'delete');
    }
  });
});
