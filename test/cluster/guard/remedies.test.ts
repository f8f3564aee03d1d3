import { beforeAll, describe, expect, test } from 'vitest';
import { rulesOfRole } from '../../../harness/cluster/application.ts';
import { findKubectl } from '../../../harness/cluster/binaries.ts';
import type { Pod } from '../../../harness/cluster/guarded.ts';
import { client, until } from '../../../harness/cluster/helpers.ts';
import { Program, type Finished } from '../../../harness/process/program.ts';
import { mergePatch } from '../../../src/testing/api-server/patch.ts';
import { now } from './attacks.ts';
import { create, held, heldSpec, isDone, PRINCIPAL, uniqueName } from './leases.ts';
import { accepted, attempt, createLockWith } from './lock-entries.ts';
import { guarded, other, useGuardedPods, victim } from './pods.ts';

/** Carries out what the guard's denials advise, with the permissions of those who get them. */

useGuardedPods();

const OFF = { 'leasehold.dev/guard': 'off' };

/** Has the chart's roles for viewing and repairing. */
let onCall: Pod;
/** Also has the verb `steal`. */
let rescuer: Pod;
let kubectl: string;

beforeAll(async () => {
  const { cluster, namespace } = guarded;
  kubectl = await findKubectl();
  const rules = ['leasehold-viewer', 'leasehold-repair'].flatMap(rulesOfRole);
  const person = async (name: string): Promise<Pod> => {
    await cluster.grant(namespace, { kind: 'ServiceAccount', name, namespace }, rules);
    return guarded.pod(name, name);
  };
  [onCall, rescuer] = [await person('on-call'), await person('rescuer')];
  await guarded.allow('rescuer', 'steal');
}, 900_000);

function leasehold({ kubeconfig }: Pod, ...words: readonly string[]): Promise<Finished> {
  return Program.start([...words, '--yes', '-n', guarded.namespace], { KUBECONFIG: kubeconfig })
    .finished;
}

/** Returns the arguments of the command that an error suggests, without its connection flags. */
function advised(program: string, { errors }: Finished): string[] {
  const command = new RegExp(`: ${program} (.*?)(?: --(?:kubeconfig|context) .*)?$`, 'm').exec(
    errors,
  )?.[1];
  expect(command, errors).toBeDefined();
  return command?.split(' ') ?? [];
}

test('resizing, pausing and resuming name the verb steal, and work with it', async () => {
  const { metadata } = await createLockWith([await attempt(victim, 'permit weight=1 of=2')]);
  for (const words of [
    ['resize', metadata.name, '--permits', '3'],
    ['resize', 'unused', '--permits', '0'],
    ['resume', 'unused'],
  ]) {
    const denied = await leasehold(onCall, ...words);
    expect(denied.errors).toMatch(/leasehold-guard\/\w+: [^)]*needs the RBAC verb steal/);
    expect(await leasehold(rescuer, ...words)).toMatchObject({ code: 0 });
  }
});

test('the denial of another library advises an exempt Lease, which that library can then lead', async () => {
  const name = uniqueName();
  const lease = { metadata: { name }, spec: heldSpec('client-go') };
  expect((await victim.send('POST', '', lease)).body.message).toContain(
    'create or label this Lease with leasehold.dev/guard=off, which needs the RBAC verb steal',
  );
  await create(rescuer, { metadata: { name, labels: OFF } });
  accepted(await victim.merge(name, lease));
});

test('exempting a free election names the verb steal, and works with it', async () => {
  const { name } = (await create(victim, held(victim, { spec: { holderIdentity: '' } }))).metadata;
  const exemption = { metadata: { labels: OFF } };
  expect((await onCall.merge(name, exemption)).body.message).toMatch(
    /label: exempting a Lease .* needs the RBAC verb steal$/,
  );
  accepted(await rescuer.merge(name, exemption));
});

test('labelling a lock names the label and the verb steal, and works with it', async () => {
  const { name } = (await createLockWith([await attempt(victim, 'exclusive')])).metadata;
  const change = { metadata: { labels: { team: 'billing' } } };
  const path = `${name}?fieldManager=kubectl-label`;
  expect((await onCall.merge(path, change)).body.message).toContain(
    'changing team needs the RBAC verb steal',
  );
  accepted(await rescuer.merge(path, change));
});

test("`release --force` of a dead holder's lock advises a revocation, which frees the lock", async () => {
  const dead = await attempt(victim, 'exclusive', 1, 1);
  const { name } = (await createLockWith([dead])).metadata;
  const revocation = () => ({ spec: { holderIdentity: '', renewTime: now() } });
  await until(() => other.merge(`${dead.session.metadata.name}?dryRun=All`, revocation()), isDone);
  const denied = await leasehold(onCall, 'release', name, '--force');
  expect(denied.errors).toMatch(/leasehold-guard\/settle: [^)]*\); you can override/);
  expect(await leasehold(onCall, ...advised('leasehold', denied))).toMatchObject({ code: 0 });
  expect(await guarded.read(name)).toBeUndefined();
});

test("`resign --force` advises to wait until the leader's Lease has expired, and then works", async () => {
  const lead = async (leaseDurationSeconds: number) =>
    (await create(victim, held(victim, { spec: { leaseDurationSeconds } }))).metadata.name;
  const [alive, dead] = [await lead(600), await lead(1)];
  const denied = await leasehold(onCall, 'resign', alive, '--force');
  expect(denied.errors).toContain("retry after the holder's Lease has expired");
  await until(
    () => leasehold(onCall, 'resign', dead, '--force'),
    ({ code }) => code === 0,
  );
  expect((await guarded.read(dead))?.spec).toMatchObject({
    holderIdentity: '',
    leaseTransitions: 0,
  });
});

test('the advice to withdraw a request to resign names the verb steal, and works with it', async () => {
  const { name } = (await create(victim, held(victim))).metadata;
  const ignored = await leasehold(onCall, 'resign', name, '--timeout', '1s');
  expect(ignored.errors).toContain('under the guard only the RBAC verb steal can remove it');
  const withdraw = ({ kubeconfig }: Pod) =>
    Program.spawn(kubectl, advised('kubectl', ignored), { KUBECONFIG: kubeconfig }).finished;
  expect((await withdraw(onCall)).errors).toContain('leasehold-guard/held');
  expect(await withdraw(rescuer)).toMatchObject({ code: 0 });
  expect((await guarded.read(name))?.metadata.annotations).not.toHaveProperty([
    'leasehold.dev/resign',
  ]);
  accepted(await victim.merge(name, { spec: { renewTime: now() } }));
});

test('the error for a Lease with only a name advises recreating it with a label, which then works', async () => {
  const name = uniqueName();
  await create(other, { metadata: { name } });
  const candidate = await client(guarded.cluster, guarded.namespace, {
    kubeconfig: victim.kubeconfig,
  });
  const election = candidate.leasehold.election(name);
  await expect(election.acquire()).rejects.toThrow('delete it, and create it again with any label');
  accepted(await other.send('DELETE', name));
  await create(other, { metadata: { name, labels: { app: 'billing' } } });
  expect((await election.acquire()).valid).toBe(true);
  await candidate.leasehold.close();
});

describe('a user with the verb steal', () => {
  const STEAL = 'leasehold-guard/steal';
  const RESIGN = { 'leasehold.dev/resign': 'now' };

  test('is not reported for `resign` and `release --ask`, which need no such verb', async () => {
    const election = await create(victim, held(victim));
    const lock = await createLockWith([await attempt(victim, 'exclusive')]);
    for (const [{ metadata }, words, key] of [
      [election, ['resign', '--to', 'next', '--timeout', '1s'], 'leasehold.dev/resign-to'],
      [lock, ['release', '--ask'], 'release.leasehold.dev/'],
    ] as const) {
      const { errors } = await leasehold(rescuer, ...words, metadata.name);
      expect(JSON.stringify(await guarded.read(metadata.name)), errors).toContain(key);
      expect(errors).not.toContain(STEAL);
    }
    const forced = await leasehold(rescuer, 'resign', '--force', election.metadata.name);
    expect(forced.errors).toContain(STEAL);
  });

  test('is not reported for an edit of a running job, which the guard does not check', async () => {
    const labels = { 'leasehold.dev/role': 'state' };
    const { metadata } = await create(victim, held(victim, { metadata: { labels } }));
    const annotations = { 'schedule.leasehold.dev/paused': 'v=1' };
    const response = await rescuer.merge(metadata.name, { metadata: { annotations } });
    expect([response.status, response.headers.warning]).toEqual([200, undefined]);
  });

  test.each([
    ['the holder', { spec: { holderIdentity: 'other' } }],
    ['a label', { metadata: { labels: OFF } }],
    ['an annotation', { metadata: { annotations: { 'leasehold.dev/transfer-to': 'other' } } }],
    ['the principal', { metadata: { annotations: { [PRINCIPAL]: 'user:other' } } }],
    ['a finalizer', { metadata: { finalizers: ['example.com/keep'] } }],
    [
      'an owner',
      { metadata: { ownerReferences: [{ apiVersion: 'v1', kind: 'Pod', name: 'a', uid: 'a' }] } },
    ],
    ['the time of the last renewal', { metadata: { managedFields: [{}] } }],
  ])('is reported for a request to resign that also changes %s', async (_, change) => {
    const { metadata } = await create(victim, held(victim));
    const patch = mergePatch({ metadata: { annotations: RESIGN } }, change) as object;
    expect((await rescuer.merge(metadata.name, patch)).headers.warning).toContain(STEAL);
  });
});
