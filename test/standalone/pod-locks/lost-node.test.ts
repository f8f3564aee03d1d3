import { beforeEach, expect, test } from 'vitest';
import { checkLostNodes } from '../../../src/admin/commands/doctor/check-lost-nodes.ts';
import { checkPodLocks } from '../../../src/admin/commands/doctor/check-pod-locks.ts';
import { readPodEvidence } from '../../../src/admin/commands/doctor/pod-evidence.ts';
import { listSnapshot } from '../../../src/inspect/list.ts';
import type { Outcome } from '../../../src/kube/outcome.ts';
import { unknown } from '../sim/world/responses.ts';
import { intercept, type TestOperator } from '../operator/operator-world.ts';
import { GRACE_MS } from './pod-lock-world.ts';
import { PodRemedyWorld } from './pod-remedy-world.ts';

const POLL_MS = 2_100;
const OUT_OF_SERVICE = 'node.kubernetes.io/out-of-service';

let world: PodRemedyWorld;
let operator: TestOperator;
/** The response to a read of the Node, which the embedded API server does not store. */
let response: Outcome<never>;

function node(ready: string, taint = 'node.kubernetes.io/unreachable'): Outcome<never> {
  const conditions = [{ type: 'Ready', status: ready, lastTransitionTime: world.timestamp }];
  const body = { spec: { taints: [{ key: taint, effect: 'NoExecute' }] }, status: { conditions } };
  return { kind: 'done', body: body as never, serverTime: undefined };
}

function rejection(status: number, reason: string): Outcome<never> {
  return { kind: 'refused', status, reason, message: reason, causes: [], retryAfter: undefined };
}

function serveNode(requests: TestOperator['requests']): void {
  intercept(requests, ({ path }, send) =>
    path === '/api/v1/nodes/node' ? Promise.resolve(response) : send(),
  );
}

async function markNotReady(): Promise<void> {
  const conditions = [
    { type: 'Ready', status: 'False', lastTransitionTime: world.timestamp },
    { type: 'ContainersReady', status: 'True' },
  ];
  await world.report('holder', { conditions }, 'kube-controller-manager');
}

async function evict(): Promise<void> {
  const conditions = [
    { type: 'DisruptionTarget', status: 'True', reason: 'DeletionByTaintManager' },
  ];
  await world.report('holder', { conditions }, 'kube-controller-manager');
  await world.remove('holder', 30);
}

beforeEach(async () => {
  world = new PodRemedyWorld();
  operator = await world.operate();
  response = node('Unknown');
  serveNode(operator.requests);
  await world.holderAndNext();
});

test('the out-of-service taint releases the lock of the Pod that it evicts at once', async () => {
  response = node('Unknown', OUT_OF_SERVICE);
  await evict();
  expect(world.entries()).toEqual(['next']);
  expect(world.ungated()).toContain('next');
  expect(operator.reports.filter(({ type }) => type === 'pod-released')).toMatchObject([
    { reason: 'out-of-service' },
  ]);
});

test('a Pod whose lock the taint has released is not reported as running without it', async () => {
  await evict();
  await world.expectProblem('holder-node-lost', 2 * GRACE_MS);
  response = node('Unknown', OUT_OF_SERVICE);
  await world.time.advance(POLL_MS);
  expect(world.problems()).toEqual([]);
});

test('a Pod that was evicted earlier keeps its lock until the taint is set', async () => {
  await evict();
  await world.time.advance(2 * GRACE_MS);
  expect(world.entries()).toEqual(['holder', 'next']);
  response = node('Unknown', OUT_OF_SERVICE);
  await world.time.advance(POLL_MS);
  expect(world.entries()).toEqual(['next']);
});

test('a Pod that tolerates the taint keeps its lock until it is deleted, as doctor advises', async () => {
  response = node('Unknown', OUT_OF_SERVICE);
  await markNotReady();
  await world.time.advance(2 * GRACE_MS);
  expect(world.entries()).toEqual(['holder', 'next']);
  const { snapshot } = await listSnapshot(operator.requests, operator.host, {
    namespace: 'default',
  });
  const [finding] = await checkLostNodes(operator.requests, snapshot);
  expect(finding?.remedy).toContain('kubectl delete pod holder');
  await world.remove('holder');
  expect(world.entries()).toEqual(['next']);
});

test('a standby that takes over knows the node of a deleted holder', async () => {
  const standby = world.operator({ podLocks: true });
  serveNode(standby.requests);
  await world.idle();
  operator.stop();
  response = node('Unknown', OUT_OF_SERVICE);
  await evict();
  await world.remove('holder');
  standby.lead();
  await world.idle();
  expect(world.entries()).toEqual(['next']);
});

test.each([
  ['has no such taint', () => node('Unknown')],
  ['is tainted, but ready', () => node('True', OUT_OF_SERVICE)],
  ['is tainted, but its kubelet reports a problem', () => node('False', OUT_OF_SERVICE)],
  ['was deleted', () => rejection(404, 'NotFound')],
  ['may not be read', () => rejection(403, 'Forbidden')],
  ['cannot be read', () => unknown('timeout')],
])('a deleted holder keeps its lock for the grace period if its node %s', async (_, read) => {
  response = read();
  await evict();
  await world.remove('holder');
  await world.time.advance(GRACE_MS - 1_000);
  expect(world.entries()).toEqual(['holder', 'next']);
  await world.time.advance(1_000);
  expect(world.entries()).toEqual(['next']);
});

test.each([
  ['Unknown', { level: 'bad', data: { kind: 'holder-node-lost' } }],
  ['True', { level: 'good' }],
])(
  'doctor judges a holder that was never ready by its Node, whose Ready is %s',
  async (ready, finding) => {
    response = node(ready);
    const { requests, host } = world.process('person', '');
    serveNode(requests);
    const { snapshot } = await listSnapshot(requests, host, { namespace: 'default' });
    const evidence = await readPodEvidence(requests, snapshot);
    const running = { check: 'operator', level: 'good', message: '' } as const;
    expect(checkPodLocks('default', snapshot, running, evidence)).toMatchObject([finding]);
  },
);
