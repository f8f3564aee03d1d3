import { createRequire } from 'node:module';
import { beforeAll, expect, it, onTestFinished } from 'vitest';
import { eventually, type Program } from '../../../harness/process/program.ts';
import type * as Library from '../../../src/index.ts';
import { openCluster } from '../../../src/kube/cluster.ts';
import type { KubeRequest } from '../../../src/kube/transport/requests.ts';
import type { Transport } from '../../../src/kube/transport/transport.ts';
import { marksIn } from '../../../src/protocol/arrival-marks.ts';
import { leaderPodOf } from '../../../src/protocol/leader-pod.ts';
import { microTime, type Lease } from '../../../src/protocol/lease.ts';
import { isPodSession, podOfEntry } from '../../../src/protocol/pod-lock/entry.ts';
import { lockingPod } from '../../../src/protocol/pod-lock/locking-pod.ts';
import { parseRecord } from '../../../src/protocol/record.ts';
import { isSessionRevoked } from '../../../src/protocol/session-lease.ts';
import { BOTH_WAYS, PACKAGES } from './builds.ts';
import { MixedCluster } from './mixed-cluster.ts';
import { mixedCrowd, takeTurns } from './mixed-crowd.ts';

const PODS = '/api/v1/namespaces/default/pods';
const LEASES = '/apis/coordination.k8s.io/v1/namespaces/default/leases';

let cluster: MixedCluster;
let transport: Transport;

beforeAll(async () => {
  cluster = await MixedCluster.begin('current');
  ({ transport } = await openCluster({ kubeconfig: cluster.kubeconfig }));
  return () => {
    transport.close();
    return cluster[Symbol.asyncDispose]();
  };
});

async function send<T>(method: KubeRequest['method'], path: string, body?: object): Promise<T> {
  const contentType = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
  const outcome = await transport.request<T>({ method, path, body, contentType, deadline: 60_000 });
  if (outcome.kind !== 'done') throw new Error(JSON.stringify(outcome));
  return outcome.body;
}

function startOperator(...words: Parameters<MixedCluster['start']>) {
  const [version, ...flags] = words;
  const operator = cluster.start(version, 'operator', '--port', '0', ...flags);
  onTestFinished(async () => {
    await operator.end();
  });
  return operator;
}

async function untilSynced(operator: Program): Promise<void> {
  const [, port = ''] = await operator.printed(/"port":(\d+)/);
  await eventually(
    'a synced operator',
    async () => (await fetch(`http://127.0.0.1:${port}/readyz`)).ok,
  );
}

/** Creates a gated Pod, and returns its uid. */
async function createPod(name: string, lock: string, spec = {}, annotations = {}): Promise<string> {
  const created = await send('POST', PODS, {
    metadata: { name, labels: { 'leasehold.dev/lock': lock }, annotations },
    spec: {
      schedulingGates: [{ name: 'leasehold.dev/lock' }],
      containers: [{ name: 'main', image: 'x' }],
      ...spec,
    },
  });
  return lockingPod(created)?.uid ?? '';
}

/** Waits until the Pod is ungated, and returns its fencing token. */
async function tokenOf(name: string): Promise<bigint> {
  const read = async () => lockingPod(await send('GET', `${PODS}/${name}`))?.fence;
  return BigInt(await eventually(`the ungating of ${name}`, read));
}

/** The time `offset` ms from now, in the kubelet's precision. */
function second(offset: number): string {
  return `${microTime(Date.now() + offset).slice(0, 19)}Z`;
}

/** The status of a container that was started an hour ago. */
function running(name: string) {
  const state = { running: { startedAt: second(-3_600_000) } };
  return { name, image: 'x', imageID: '', ready: false, restartCount: 0, state };
}

/** The status of such a container after it was killed just now. */
function exited(name: string) {
  const times = { startedAt: second(-3_600_000), finishedAt: second(0) };
  const terminated = { containerID: 'containerd://1', exitCode: 137, reason: 'Error', ...times };
  return { ...running(name), state: { terminated } };
}

async function recordOf(lock: string) {
  return parseRecord(await send<Lease>('GET', `${LEASES}/${lock}`));
}

async function isGated(name: string): Promise<boolean | undefined> {
  return lockingPod(await send('GET', `${PODS}/${name}`))?.isGated;
}

/** The names of the Pods that hold the lock, and then of those that wait. */
async function podsIn(lock: string): Promise<string[]> {
  const { holders, queue } = await recordOf(lock);
  return [...holders, ...queue].flatMap((entry) => podOfEntry(entry)?.name ?? []);
}

it('a released client waits behind a Pod and grants the lock to a Pod, and the tokens grow', async () => {
  const operator = startOperator('current', '--pod-locks');
  const client = await cluster.join('released', 'client');
  await createPod('first', 'database');
  const first = await tokenOf('first');
  expect(await client.call('tryLock', 'database')).toBe(false);
  const acquiring = client.call('lock', 'database');
  await client.call('waits', 'database');
  await createPod('second', 'database');
  await eventually('two waiters', async () => (await recordOf('database')).queue.length === 2);

  await send('PATCH', `${PODS}/first/status`, { status: { phase: 'Succeeded' } });
  const own = await acquiring;
  expect(own).toBeGreaterThan(first);

  // Without an operator, only the client can write the grant.
  await operator.end();
  await client.call('release', 'database');
  expect((await recordOf('database')).holders[0]?.text).toContain('name=default/second');
  startOperator('current', '--pod-locks');
  expect(await tokenOf('second')).toBeGreaterThan(own);
});

it.for(['current', 'released'] as const)(
  'a crowd of both versions takes its turns between two Pods of the %s operator',
  async (version) => {
    const lock = `crowded-${version}`;
    const queued = (count: number) =>
      eventually('all waiters', async () => (await recordOf(lock)).queue.length === count);
    startOperator(version, '--pod-locks');
    await createPod(`${lock}-first`, lock);
    const first = await tokenOf(`${lock}-first`);
    const released = createRequire(import.meta.url)(
      `${PACKAGES.released}/dist/index.js`,
    ) as typeof Library;
    const clients = await mixedCrowd(released, 16, () => ({ kubeconfig: cluster.kubeconfig }));
    const turns = takeTurns(clients, lock);
    await queued(16);
    await createPod(`${lock}-last`, lock);
    await queued(17);
    expect(marksIn((await recordOf(lock)).lease)).not.toEqual([]);

    await send('PATCH', `${PODS}/${lock}-first/status`, { status: { phase: 'Succeeded' } });
    const fences = await turns;
    expect(fences[0]).toBeGreaterThan(first);
    expect(fences.at(-1)).toBeLessThan(await tokenOf(`${lock}-last`));
  },
);

it('a released operator leaves the session of a Pod alone when its container restarts', async () => {
  const current = startOperator('current', '--pod-locks');
  const uid = await createPod('restarting', 'reports');
  await tokenOf('restarting');
  await current.end();
  const before = await recordOf('reports');

  await untilSynced(startOperator('released'));

  // The revocation of a process in the same Pod shows that the operator has handled the restart.
  const now = microTime(Date.now());
  const { metadata } = await send<Lease>('POST', LEASES, {
    metadata: {
      name: 'process-0a',
      labels: { 'leasehold.dev/role': 'session', 'leasehold.dev/pod-uid': uid },
      annotations: { 'leasehold.dev/container': 'main' },
      ownerReferences: [{ apiVersion: 'v1', kind: 'Pod', name: 'restarting', uid }],
    },
    spec: {
      holderIdentity: 'process',
      leaseDurationSeconds: 600,
      acquireTime: now,
      renewTime: now,
    },
  });
  // Timestamps have only seconds. A termination in the second of the session's creation proves nothing.
  await eventually('the next second', () => second(0) > (metadata.creationTimestamp ?? ''));
  await send('PATCH', `${PODS}/restarting/status`, {
    status: { phase: 'Running', containerStatuses: [exited('main')] },
  });
  await eventually('the revocation of the process', async () => {
    const { items } = await send<{ items: Lease[] }>('GET', LEASES);
    return items.every((one) => one.metadata.name !== 'process-0a' || isSessionRevoked(one));
  });

  const session = await send<Lease>('GET', `${LEASES}/${before.holders[0]?.session ?? ''}`);
  expect([isPodSession(session), isSessionRevoked(session)]).toEqual([true, false]);
  expect((await recordOf('reports')).holders).toEqual(before.holders);
});

it('an upgrade and a rollback of the operator keep the holder and the order of Pods', async () => {
  const pods = ['turn-0', 'turn-1', 'turn-2', 'turn-3', 'turn-4', 'turn-5'];
  const versions = ['released', 'current', 'released', 'current'] as const;
  const toCreate = [...pods];
  let lastToken = 0n;
  for (const [turn, version] of versions.entries()) {
    // Each operator releases a holder that the other version has ungated, and queues Pods for that version.
    const operator = startOperator(version, '--pod-locks');
    for (const name of toCreate.splice(0, turn === 0 ? 3 : 1)) {
      await createPod(name, 'turns', { terminationGracePeriodSeconds: 0 });
    }
    const holder = Math.max(0, turn - 1);
    await tokenOf(pods[holder] ?? '');
    await expect.poll(() => podsIn('turns')).toEqual(pods.slice(holder, turn + 3));
    for (const name of pods.slice(holder + 1, turn + 3)) expect(await isGated(name)).toBe(true);
    if (turn > 0) {
      await send('PATCH', `${PODS}/${pods[holder] ?? ''}/status`, {
        status: { phase: 'Succeeded' },
      });
    }
    const token = await tokenOf(pods[turn] ?? '');
    expect(token).toBeGreaterThan(lastToken);
    lastToken = token;
    await operator.end();
  }
});

it('a Pod stays gated if a released client releases its paused lock', async () => {
  startOperator('current', '--pod-locks');
  const client = await cluster.join('released', 'unaware');
  const run = (...words: string[]) => cluster.start('current', ...words, '--yes').finished;
  await client.call('lock', 'paused');
  expect(await run('resize', 'paused', '--permits', '0')).toMatchObject({ code: 0 });
  await createPod('granted', 'paused');
  await expect.poll(() => podsIn('paused')).toEqual(['granted']);
  await client.call('release', 'paused');
  expect((await recordOf('paused')).holders).toEqual([]);

  // The second Pod is queued by a reconcile that began after the operator had seen the grant.
  for (const name of ['later', 'last']) {
    await createPod(name, 'paused');
    await expect.poll(() => podsIn('paused')).toContain(name);
  }
  expect(await isGated('granted')).toBe(true);
  expect(await run('resume', 'paused')).toMatchObject({ code: 0 });
  await tokenOf('granted');
});

for (const [writer, reader] of BOTH_WAYS) {
  it(`the ${reader} operator ends a hold by the until=exited: that the ${writer} one wrote`, async () => {
    const [lock, holder, next] = [`exited-${writer}`, `meshed-${writer}`, `next-${writer}`];
    const first = startOperator(writer, '--pod-locks');
    const containers = ['main', 'proxy'].map((name) => ({ name, image: 'x' }));
    const until = { 'leasehold.dev/until': 'exited:main' };
    await createPod(holder, lock, { containers, restartPolicy: 'Never' }, until);
    const token = await tokenOf(holder);
    await first.end();
    const [entry] = (await recordOf(lock)).holders;
    expect(entry?.text.split(' ')).toEqual(
      expect.arrayContaining(['in=default', 'until=exited:main']),
    );

    startOperator(reader, '--pod-locks');
    await createPod(next, lock);
    await expect.poll(() => podsIn(lock)).toEqual([holder, next]);
    const containerStatuses = [exited('main'), running('proxy')];
    await send('PATCH', `${PODS}/${holder}/status`, {
      status: { phase: 'Running', containerStatuses },
    });
    expect(await tokenOf(next)).toBeGreaterThan(token);
  });

  it(`the ${reader} operator keeps the lowest limit of the Pods that the ${writer} one admitted`, async () => {
    const lock = `permits-${writer}`;
    const pod = (role: string) => `${role}-${lock}`;
    const create = (role: string, permits: string) =>
      createPod(pod(role), lock, {}, { 'leasehold.dev/permits': permits });
    const first = startOperator(writer, '--pod-locks');
    await create('strict', '2');
    await tokenOf(pod('strict'));
    await create('lax', '3');
    await tokenOf(pod('lax'));
    await first.end();

    startOperator(reader, '--pod-locks');
    await create('next', '3');
    await expect.poll(() => podsIn(lock)).toContain(pod('next'));
    expect((await recordOf(lock)).holders).toHaveLength(2);
    await send('PATCH', `${PODS}/${pod('strict')}/status`, { status: { phase: 'Succeeded' } });
    await tokenOf(pod('next'));
    await send('PATCH', `${PODS}/${pod('lax')}/status`, { status: { phase: 'Succeeded' } });
    for (const role of ['second', 'third']) {
      await create(role, '3');
      await tokenOf(pod(role));
    }
    expect((await recordOf(lock)).holders).toHaveLength(3);
  });

  it(`the ${reader} operator releases a term whose Pod the ${writer} library named`, async () => {
    const name = `leader-${writer}`;
    const { metadata } = await send<Lease>('POST', PODS, {
      metadata: { name },
      spec: { containers: [{ name: 'main', image: 'x' }] },
    });
    const pod = { name, uid: metadata.uid ?? '' };
    const leader = await cluster.join(writer, 'anonymous', undefined, { pod });
    await leader.call('lead', name, '');
    await leader.kill();
    const read = () => send<Lease>('GET', `${LEASES}/${name}`);
    expect(leaderPodOf(await read())).toEqual({ uid: pod.uid, container: 'main' });

    // Timestamps have only seconds, and the termination must follow the last renewal.
    const killedAt = second(0);
    await eventually('the next second', () => second(0) > killedAt);
    // An operator that misses the report would first wait for a missed renewal.
    await untilSynced(startOperator(reader));
    const containerStatuses = [exited('main')];
    await send('PATCH', `${PODS}/${name}/status`, {
      status: { phase: 'Running', containerStatuses },
    });
    await expect.poll(async () => (await read()).spec?.holderIdentity ?? '').toBe('');
  });
}
