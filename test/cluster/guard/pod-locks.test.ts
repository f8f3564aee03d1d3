import { join } from 'node:path';
import { beforeAll, describe, expect, test } from 'vitest';
import type * as Library from '../../../src/index.ts';
import { podOfEntry } from '../../../src/protocol/pod-lock/entry.ts';
import { lockingPod, type LockingPod } from '../../../src/protocol/pod-lock/locking-pod.ts';
import { recordIn } from '../../../src/protocol/record.ts';
import { until } from '../../../harness/cluster/helpers.ts';
import { limitWrites } from '../../../harness/cluster/limit-writes.ts';
import { manifestsOf } from '../../../harness/docs/manifests.ts';
import { Program } from '../../../harness/process/program.ts';
import { findRelease } from '../../../harness/util/released-build.ts';
import { PACKAGES } from '../../release/compatibility/builds.ts';
import { attempt, createLockWith } from './lock-entries.ts';
import { jobEntries } from './job-entries.ts';
import { podEntries } from './pod-entries.ts';
import { guarded, useGuardedPods, victim } from './pods.ts';
import { startWebhook } from './webhook.ts';

/** Tests Pod locks in a namespace that enforces the guard. */

useGuardedPods();

podEntries();
jobEntries();

/** The permissions that `operator.podLocks` adds to the operator's role. */
const POD_LOCK_RULES = [
  { apiGroups: [''], resources: ['pods'], verbs: ['get', 'patch'] },
  { apiGroups: ['coordination.k8s.io'], resources: ['leases'], verbs: ['create'] },
];

const LIBRARIES = {
  current: '../../../src/index.ts',
  released: join(PACKAGES.released, 'dist/index.js'),
};

function podPath(name = ''): string {
  return `/api/v1/namespaces/${guarded.namespace}/pods/${name}`;
}

async function createGatedPod(name: string, lock: string, annotations = {}): Promise<void> {
  await guarded.cluster.expect('POST', podPath(), {
    metadata: { name, labels: { 'leasehold.dev/lock': lock }, annotations },
    spec: {
      serviceAccountName: 'app',
      schedulingGates: [{ name: 'leasehold.dev/lock' }],
      containers: [{ name: 'main', image: 'example.invalid/none' }],
    },
  });
}

async function readPod(name: string): Promise<LockingPod | undefined> {
  return lockingPod(await guarded.cluster.expect('GET', podPath(name)));
}

/** Waits until the operator has removed the Pod's gate, and returns the fencing token. */
async function untilUngated(name: string): Promise<bigint> {
  const pod = await until(
    () => readPod(name),
    (read) => read?.isGated === false,
  );
  return BigInt(pod?.fence ?? 0);
}

/** Waits until the lock has this many waiters. Returns the names of their Pods, and `process` for other waiters. */
async function untilQueued(lock: string, count: number): Promise<string[]> {
  const queue = await until(
    async () => recordIn(await guarded.read(lock))?.queue ?? [],
    ({ length }) => length === count,
  );
  return queue.map((entry) => podOfEntry(entry)?.name ?? 'process');
}

/**
 * Lets a Pod join the queue and leave it, so that the operator's Lease watch can catch up. While that watch lags, a new
 * Pod may get the same `seen` as an earlier waiter, and go first.
 */
async function untilOperatorHasSeenQueue(lock: string, waiters: number): Promise<void> {
  const probe = `${lock}-probe`;
  await createGatedPod(probe, lock);
  await untilQueued(lock, waiters + 1);
  await guarded.cluster.expect('DELETE', podPath(probe));
  await untilQueued(lock, waiters);
}

describe("the operator, with the chart's permissions", () => {
  let program: Program;

  beforeAll(async () => {
    const { cluster, namespace } = guarded;
    const { kubeconfig, token } = await guarded.pod('operator', 'operator');
    const rules = manifestsOf('deploy/rbac-operator.yaml').flatMap((role) => role.rules ?? []);
    const subject = { kind: 'ServiceAccount', name: 'operator', namespace } as const;
    await cluster.grant(namespace, subject, [...rules, ...POD_LOCK_RULES]);
    const removeLimit = await limitWrites(cluster, { ...subject, token }, ['--pod-locks']);
    const flags = ['-n', namespace, '--election-namespace', namespace, '--port', '0'];
    program = Program.start(['operator', '--pod-locks', ...flags], { KUBECONFIG: kubeconfig });
    await Promise.all([program.printed(/"event":"started"/), findRelease()]);
    return async () => {
      await program.end();
      await removeLimit();
    };
  });

  test.each(['current', 'released'] as const)(
    'lets Pods and a client of the %s version take turns on one lock',
    async (version) => {
      const { connect } = (await import(LIBRARIES[version])) as typeof Library;
      const { namespace } = guarded;
      const leasehold = await connect({ kubeconfig: victim.kubeconfig, namespace, ttl: '600s' });
      const [first, second, third] = [`${version}-1`, `${version}-2`, `${version}-3`];

      await createGatedPod(first, version);
      const fences = [await untilUngated(first)];
      expect(await leasehold.lock(version).tryAcquire()).toBeUndefined();
      const acquiring = leasehold.lock(version).acquire();
      await untilQueued(version, 1);
      await untilOperatorHasSeenQueue(version, 1);
      await createGatedPod(second, version);
      await untilQueued(version, 2);
      await createGatedPod(third, version);
      expect(await untilQueued(version, 3)).toEqual(['process', second, third]);

      await guarded.cluster.expect('DELETE', podPath(first));
      const held = await acquiring;
      fences.push(held.fence);
      expect(await readPod(second)).toMatchObject({ isGated: true });
      await held.release();
      fences.push(await untilUngated(second));
      expect(await readPod(third)).toMatchObject({ isGated: true });
      await guarded.cluster.expect('DELETE', podPath(second));
      fences.push(await untilUngated(third));
      await guarded.cluster.expect('DELETE', podPath(third));
      await until(
        () => guarded.read(version),
        (lease) => lease === undefined,
      );

      expect(fences).toEqual([...new Set(fences)].sort((a, b) => Number(a - b)));
      expect(program.output).not.toContain('leasehold-guard');
      await leasehold.close();
    },
  );

  test('lets a Pod without permits hold alone, between Pods that share permits', async () => {
    const holders = async () =>
      recordIn(await guarded.read('storage'))?.holders.map((entry) => podOfEntry(entry)?.name);
    // The last number differs, as while a manifest changes.
    for (const [name, permits] of [['a', '2'], ['prune'], ['b', '2'], ['c', '3']] as const)
      await createGatedPod(name, 'storage', { 'leasehold.dev/permits': permits });
    expect(await untilQueued('storage', 3)).toEqual(['prune', 'b', 'c']);
    for (const turn of [['a'], ['prune'], ['b', 'c']]) {
      await Promise.all(turn.map(untilUngated));
      expect(await holders()).toEqual(turn);
      for (const name of turn) await guarded.cluster.expect('DELETE', podPath(name));
    }
    expect(program.output).not.toMatch(/leasehold-guard|PermitsDisagree/);
  });

  test('keeps a Pod gated while the lock is paused, and leaves no Lease after it is resumed', async () => {
    const { namespace, cluster } = guarded;
    const run = (...words: string[]) =>
      Program.start([...words, '-n', namespace, '--yes'], { KUBECONFIG: cluster.kubeconfigPath })
        .finished;
    const { connect } = (await import(LIBRARIES.current)) as typeof Library;
    const leasehold = await connect({ kubeconfig: victim.kubeconfig, namespace, ttl: '600s' });
    const held = await leasehold.lock('paused').acquire();
    expect(await run('resize', 'paused', '--permits', '0')).toMatchObject({ code: 0 });
    await held.release();
    await createGatedPod('patient', 'paused');
    await untilQueued('paused', 1);
    const acquiring = leasehold.lock('paused').acquire();
    expect(await untilQueued('paused', 2)).toEqual(['patient', 'process']);
    expect(recordIn(await guarded.read('paused'))?.holders).toEqual([]);

    expect(await run('resume', 'paused')).toMatchObject({ code: 0 });
    await untilUngated('patient');
    await cluster.expect('DELETE', podPath('patient'));
    await (await acquiring).release();
    expect(await guarded.read('paused')).toBeUndefined();
    expect(program.output).not.toContain('leasehold-guard');
    await leasehold.close();
  });

  test('hands a lock over after a webhook has started to add metadata', async () => {
    await createGatedPod('earlier', 'mutated');
    await untilUngated('earlier');
    await createGatedPod('later', 'mutated');
    await untilQueued('mutated', 1);
    await using _webhook = await startWebhook(guarded);
    await guarded.cluster.expect('DELETE', podPath('earlier'));
    await untilUngated('later');
    expect(program.output).not.toContain('leasehold-guard');
  });

  test('revokes the session of a dead process for a waiting Pod, and then deletes the session', async () => {
    const dead = await attempt(victim, 'exclusive', 1, 1);
    const { name } = (await createLockWith([dead])).metadata;
    await createGatedPod('heir', name);
    await untilUngated('heir');
    await until(
      () => guarded.read(dead.session.metadata.name),
      (lease) => lease === undefined,
    );
    expect(program.output).not.toContain('leasehold-guard');
  });
});
