import { describe, expect, test } from 'vitest';
import type { Lease } from '../../../src/protocol/lease.ts';
import { Program } from '../../../harness/process/program.ts';
import { client, until } from '../../../harness/cluster/helpers.ts';
import { attack, now, type Change } from './attacks.ts';
import { ENFORCED, Guarded, type Pod } from '../../../harness/cluster/guarded.ts';
import { guarded, other, thief, useGuardedPods, victim } from './pods.ts';
import { LABEL, OTHER, ROLE, free, labelled, led, taken } from './labelled.ts';
import {
  PRINCIPAL,
  create,
  entry,
  uniqueName,
  held,
  isDone,
  lock,
  forgedEntry,
  rejectingRule,
} from './leases.ts';
import { expectRejected } from './refused.ts';

/**
 * Tests the guard label on the Lease of a single election. The tests add the label, use the election, and remove the
 * label.
 */

useGuardedPods(() => Guarded.open('leases'));

describe('the guard label on a Lease', () => {
  test('is required for protection: an unlabelled Lease can be taken over and deleted', async () => {
    const lease = await led({});
    expect((await attack(thief, lease, taken())).status).toBe(200);
    expect((await victim.send('DELETE', lease.metadata.name)).status).toBe(200);
  });

  test('can be added to a free Lease by any pod with write access', async () => {
    const lease = await free(OTHER);
    const set = await attack(other, lease, labelled(ENFORCED), 'merge patch');
    expect(set.status).toBe(200);
    const foreign = { ...taken(), metadata: { annotations: { [PRINCIPAL]: 'user:victim' } } };
    expect(rejectingRule(await attack(thief, set.body, foreign))).toBe('principal');
    expect((await attack(thief, set.body, taken())).status).toBe(200);
  });

  test('cannot be added while the election has a leader', async () => {
    const lease = await led(OTHER);
    for (const pod of [thief, victim]) {
      const change = labelled(ENFORCED, { spec: { renewTime: now() } });
      await expectRejected(lease, await attack(pod, lease, change), 'label');
    }
  });

  const duration = { 'f:spec': { 'f:leaseDurationSeconds': {} } };
  const besides: Record<string, (lease: Lease) => Change> = {
    'another label': () => labelled({ ...ENFORCED, edit: 'again' }),
    'another role': () => labelled({ ...ENFORCED, [ROLE]: 'session' }),
    'an annotation': () => labelled(ENFORCED, { metadata: { annotations: { edit: 'again' } } }),
    'managedFields stripped': () => labelled(ENFORCED, { metadata: { managedFields: [{}] } }),
    'managedFields dated ahead': ({ metadata: { managedFields = [] } }) =>
      labelled(ENFORCED, {
        metadata: {
          managedFields: [...managedFields, forgedEntry('2040-01-01T00:00:00Z', duration)],
        },
      }),
    'managedFields filled up': ({ metadata: { managedFields = [] } }) =>
      labelled(ENFORCED, {
        metadata: {
          managedFields: [
            ...managedFields,
            ...Array.from({ length: 20 }, () => forgedEntry('2020-01-01T00:00:00Z', duration)),
          ],
        },
      }),
  };
  for (const [name, change] of Object.entries(besides)) {
    test(`cannot be added together with a change that could block future leaders (${name})`, async () => {
      const lease = await free(OTHER);
      for (const way of ['update', 'merge patch', 'JSON patch'] as const) {
        const answer = await attack(thief, lease, change(lease), way);
        await expectRejected(lease, answer);
      }
    });
  }

  test('cannot be added to a Lease without managedFields', async () => {
    // The Lease has no managedFields, because it was created with no fields set.
    const lease = await free({});
    expect(lease.metadata.managedFields).toBeUndefined();
    const answer = await attack(other, lease, labelled(ENFORCED), 'merge patch');
    await expectRejected(lease, answer, 'label');
  });

  test('has no effect on a lock, because only a label on the namespace protects locks', async () => {
    const lease = await create(
      victim,
      lock(
        { 'holder.leasehold.dev/aa-1': entry(victim, 'aa') },
        { metadata: { name: uniqueName('lock'), labels: { ...ENFORCED, [ROLE]: 'lock' } } },
      ),
    );
    expect((await thief.send('DELETE', lease.metadata.name)).status).toBe(200);
  });

  test('makes the guard reject a new Lease that names another pod in its holder-principal annotation', async () => {
    const name = uniqueName();
    const annotations = { [PRINCIPAL]: victim.principal };
    const lease = held(thief, { metadata: { name, labels: ENFORCED, annotations } });
    expect(rejectingRule(await thief.send('POST', '', lease))).toBe('principal');
    expect(rejectingRule(await thief.send('PUT', name, lease))).toBe('principal');
    expect(await guarded.read(name)).toBeUndefined();
  });
});

test('a client can lead, transfer and resign an election that has the guard label, and preserves the label', async () => {
  const { name } = (await free()).metadata;
  const join = (pod: Pod): ReturnType<typeof client> =>
    client(guarded.cluster, guarded.namespace, { kubeconfig: pod.kubeconfig });
  const [a, b] = await Promise.all([join(victim), join(other)]);
  const [one, two] = [a.leasehold.election(name), b.leasehold.election(name)];
  const term = await one.acquire();
  const next = two.acquire();
  await term.transfer(two.identity);
  const second = await next;
  expect(second.fence).toBeGreaterThan(term.fence);
  expect((await guarded.read(name))?.metadata).toMatchObject({
    labels: ENFORCED,
    annotations: { [PRINCIPAL]: other.principal },
  });
  await second.resign();
  await Promise.all([a.leasehold.close(), b.leasehold.close()]);
  const left = await guarded.read(name);
  expect(left?.spec?.holderIdentity ?? '').toBe('');
  expect(left?.metadata.labels).toEqual(ENFORCED);
});

describe('overriding the guard in an emergency', () => {
  const resign = (pod: Pod, name: string): Program['finished'] =>
    Program.start(['resign', name, '--force', '--yes', '-n', guarded.namespace], {
      KUBECONFIG: pod.kubeconfig,
    }).finished;

  test('needs the RBAC verb `steal`, returns a warning, and allows removing the guard label', async () => {
    const rescuer = await guarded.pod('rescuer', 'rescuer');
    const lease = await led();
    const { name } = lease.metadata;
    const blank = { spec: { holderIdentity: '', renewTime: now() } };
    const out = labelled({ [LABEL]: null });
    expect(rejectingRule(await attack(rescuer, lease, blank))).toBe('held');
    expect(rejectingRule(await attack(rescuer, lease, out))).toBe('label');
    expect(rejectingRule(await rescuer.send('DELETE', name))).toBe('delete');
    const refused = await resign(rescuer, name);
    expect(refused.code).not.toBe(0);
    expect(refused.errors).toMatch(/held: .*the RBAC verb steal/);
    expect(await guarded.read(name)).toEqual(lease);

    await guarded.allow('rescuer', 'steal');
    const warned = await until(
      () => rescuer.merge(`${name}?dryRun=All`, blank),
      ({ status, headers }) => status === 200 && headers.warning !== undefined,
    );
    expect(warned.headers.warning).toContain('leasehold-guard/steal');
    expect(warned.headers.warning).toContain('held by victim');
    const forced = await resign(rescuer, name);
    expect(forced).toMatchObject({ code: 0 });
    const resigned = (await guarded.read(name)) as Lease;
    expect(resigned.spec?.holderIdentity ?? '').toBe('');
    expect(resigned.metadata.labels).toEqual(ENFORCED);
    const released = await attack(rescuer, resigned, out, 'merge patch');
    expect(released.status).toBe(200);
    expect(released.body.metadata.labels?.[LABEL]).toBeUndefined();
    expect((await rescuer.send('DELETE', name)).status).toBe(200);
  });

  test('allows deleting a Lease with the guard label, with a warning if another pod is the leader', async () => {
    const surgeon = await guarded.pod('surgeon', 'surgeon');
    await guarded.allow('surgeon', 'steal');
    const [unled, lease] = [await free(), await led()];
    const kept = await until(() => surgeon.send('DELETE', unled.metadata.name), isDone);
    expect(kept.headers.warning).toBeUndefined();
    const deleted = await surgeon.send('DELETE', lease.metadata.name);
    expect(deleted.status).toBe(200);
    expect(deleted.headers.warning).toContain('leasehold-guard/steal');
    expect(await guarded.read(lease.metadata.name)).toBeUndefined();
  });
});
