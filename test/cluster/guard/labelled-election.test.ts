import { describe, expect, test } from 'vitest';
import { until } from '../../../harness/cluster/helpers.ts';
import { attack, now, type Change } from './attacks.ts';
import { attemptsOf } from './attempts.ts';
import { ENFORCED, Guarded } from '../../../harness/cluster/guarded.ts';
import { guarded, thief, useCast, victim } from './cast.ts';
import { LABEL, ROLE, free, labelled, led, taken } from './labelled.ts';
import { held } from './leases.ts';
import { expectRefused, refusesAll } from './refused.ts';

/** All that a thief tries on one election that has the guard's label, in a namespace that has not. */

useCast(() => Guarded.open('leases'));

/** Ways out of the guard, which a namespace with the label has not. */
const wayOut: Record<string, () => Change> = {
  'label taken away': () => labelled({ [LABEL]: null }),
  'all labels taken away': () => labelled(null),
  'label off': () => labelled({ [LABEL]: 'off' }),
  'label emptied': () => labelled({ [LABEL]: '' }),
  'label in other letters': () => labelled({ [LABEL]: 'Enforced' }),
  'label taken away in a takeover': () => labelled({ [LABEL]: null }, taken()),
  'label off in a takeover': () => labelled({ [LABEL]: 'off' }, taken()),
  'label taken away in a release': () =>
    labelled({ [LABEL]: null }, { spec: { holderIdentity: '', renewTime: now() } }),
  'label taken away beside a question': () =>
    labelled({ [LABEL]: null }, { metadata: { annotations: { 'leasehold.dev/resign': 'x/0' } } }),
  'made a lock': () => labelled({ [ROLE]: 'lock' }),
  'made a lock in a takeover': () => labelled({ [ROLE]: 'lock' }, taken()),
  'made a lock without the label': () => labelled({ [ROLE]: 'lock', [LABEL]: null }),
  'made a session in a release': () =>
    labelled({ [ROLE]: 'session' }, { spec: { holderIdentity: '' } }),
};

const OF_LABEL = `?labelSelector=${encodeURIComponent(`${LABEL}=enforced`)}`;

describe('an election that is led', () => {
  refusesAll(led, { ...attemptsOf().election, ...wayOut }, [OF_LABEL]);

  test('replaced by another without the label, of the same version', async () => {
    const lease = await led();
    const { name, resourceVersion } = lease.metadata;
    const bare = held(thief, { metadata: { name, resourceVersion } });
    await expectRefused(lease, await thief.send('PUT', name, bare), 'label');
  });

  test('written through a status, which a Lease has not', async () => {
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

  test('is not let out by its leader either', async () => {
    for (const labels of [{ [LABEL]: null }, { [LABEL]: 'off' }, { [ROLE]: 'lock' }]) {
      const lease = await led();
      const change = { metadata: { labels }, spec: { renewTime: now() } };
      for (const way of ['update', 'merge patch'] as const) {
        await expectRefused(lease, await attack(victim, lease, change, way));
      }
      await expectRefused(lease, await victim.send('DELETE', lease.metadata.name));
    }
  });

  test('is taken over once it has expired, and not let out by that', async () => {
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
      await expectRefused(lease, await attack(thief, lease, out));
    }
    await expectRefused(lease, await thief.send('DELETE', name), 'delete');
    expect((await attack(thief, lease, taken())).status).toBe(200);
  });
});

describe('an election that nobody leads', () => {
  for (const [name, change] of Object.entries(wayOut)) {
    test(name, async () => {
      const lease = await free();
      for (const way of ['update', 'merge patch'] as const) {
        await expectRefused(lease, await attack(thief, lease, change(), way));
      }
    });
  }

  test('is not deleted, so that none without the label comes after it', async () => {
    const lease = await free();
    const { name } = lease.metadata;
    for (const query of [name, `${name}?gracePeriodSeconds=0`, OF_LABEL]) {
      await expectRefused(lease, await thief.send('DELETE', query), 'delete');
    }
  });
});
