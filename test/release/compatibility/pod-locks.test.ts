import { beforeAll, expect, it, onTestFinished } from 'vitest';
import { eventually } from '../../../harness/process/program.ts';
import { openCluster } from '../../../src/kube/cluster.ts';
import type { KubeRequest, Transport } from '../../../src/kube/transport/transport.ts';
import { microTime, type Lease } from '../../../src/protocol/lease.ts';
import { isPodSession } from '../../../src/protocol/pod-lock/entry.ts';
import { lockingPod } from '../../../src/protocol/pod-lock/locking-pod.ts';
import { parseRecord } from '../../../src/protocol/record.ts';
import { isSessionRevoked } from '../../../src/protocol/session-lease.ts';
import { MixedCluster } from './mixed-cluster.ts';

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

/** Creates a gated Pod, and returns its uid. */
async function createPod(name: string, lock: string): Promise<string> {
  const created = await send('POST', PODS, {
    metadata: { name, labels: { 'leasehold.dev/lock': lock } },
    spec: {
      schedulingGates: [{ name: 'leasehold.dev/lock' }],
      containers: [{ name: 'main', image: 'x' }],
    },
  });
  return lockingPod(created)?.uid ?? '';
}

/** Waits until the Pod is ungated, and returns its fencing token. */
async function tokenOf(name: string): Promise<bigint> {
  const read = async () => lockingPod(await send('GET', `${PODS}/${name}`))?.fence;
  return BigInt(await eventually(`the ungating of ${name}`, read));
}

async function recordOf(lock: string) {
  return parseRecord(await send<Lease>('GET', `${LEASES}/${lock}`));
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

it('a released operator leaves the session of a Pod alone when its container restarts', async () => {
  const current = startOperator('current', '--pod-locks');
  const uid = await createPod('restarting', 'reports');
  await tokenOf('restarting');
  await current.end();
  const before = await recordOf('reports');

  const [, port = ''] = await startOperator('released').printed(/"port":(\d+)/);
  await eventually(
    'a synced operator',
    async () => (await fetch(`http://127.0.0.1:${port}/readyz`)).ok,
  );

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
  const second = (offset: number): string => `${microTime(Date.now() + offset).slice(0, 19)}Z`;
  // Timestamps have only seconds. A termination in the second of the session's creation proves nothing.
  await eventually('the next second', () => second(0) > (metadata.creationTimestamp ?? ''));
  const times = { startedAt: second(-3_600_000), finishedAt: second(0) };
  const terminated = { containerID: 'containerd://1', exitCode: 137, reason: 'Error', ...times };
  const container = { name: 'main', image: 'x', imageID: '', ready: false, restartCount: 0 };
  await send('PATCH', `${PODS}/restarting/status`, {
    status: { phase: 'Running', containerStatuses: [{ ...container, state: { terminated } }] },
  });
  await eventually('the revocation of the process', async () => {
    const { items } = await send<{ items: Lease[] }>('GET', LEASES);
    return items.every((one) => one.metadata.name !== 'process-0a' || isSessionRevoked(one));
  });

  const session = await send<Lease>('GET', `${LEASES}/${before.holders[0]?.session ?? ''}`);
  expect([isPodSession(session), isSessionRevoked(session)]).toEqual([true, false]);
  expect((await recordOf('reports')).holders).toEqual(before.holders);
});
