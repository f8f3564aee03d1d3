import { beforeEach, describe, expect, test } from 'vitest';
import {
  ANY_CONTAINER,
  TIMING_ANNOTATION,
  UNKNOWN_CONTAINER,
} from '../../../src/protocol/lease.ts';
import { wallTimeOf } from '../../../src/testing/virtual/host.ts';
import {
  failures,
  intercept,
  OperatorWorld,
  revocations,
  type TestOperator,
  type TestPod,
} from '../unit/operator-world.ts';
import { MINUTE } from './world/helpers.ts';

const TTL_SECONDS = 600;
const OUT_OF_SERVICE = 'node.kubernetes.io/out-of-service';
/** How long Kubernetes takes to mark a silent node as unreachable. */
const UNREACHABLE_MS = MINUTE;
const POLL_MS = 2_100;

let world: OperatorWorld;
let operator: TestOperator;
let node: { ready: string; taint: string };
let nodeReads: number;
let taken: string[];

beforeEach(async () => {
  world = new OperatorWorld();
  operator = world.leader();
  node = { ready: 'Unknown', taint: 'node.kubernetes.io/unreachable' };
  nodeReads = 0;
  taken = [];
  intercept(operator.requests, ({ path }, send) => {
    if (path !== '/api/v1/nodes/node') return send();
    nodeReads += 1;
    const status = { conditions: [{ type: 'Ready', status: node.ready }] };
    const body = { spec: { taints: [{ key: node.taint }] }, status };
    return Promise.resolve({ kind: 'done', body: body as never, serverTime: undefined });
  });
  await world.time.advance(1_000);
});

/** Starts a Pod that holds a lock and leads, both with a long TTL, and a process that waits for both. */
async function holder(container = 'main'): Promise<TestPod> {
  const pod = world.process('holder', (await world.pod('holder')).uid, container, TTL_SECONDS);
  const options = { ttl: TTL_SECONDS * 1_000 };
  await world.time.settled(pod.leasehold.lock('x').acquire());
  await world.time.settled(pod.leasehold.election('leader', options).acquire());
  const { leasehold } = world.process('waiter', '', undefined, TTL_SECONDS);
  void leasehold
    .lock('x')
    .acquire()
    .then(() => taken.push('lock'));
  void leasehold
    .election('leader', options)
    .acquire()
    .then(() => taken.push('term'));
  await world.time.advance(5_000);
  return pod;
}

async function evict(pod: TestPod): Promise<void> {
  const conditions = [
    { type: 'DisruptionTarget', status: 'True', reason: 'DeletionByTaintManager' },
  ];
  await world.status(pod, { conditions });
  const path = `/api/v1/namespaces/${pod.leasehold.namespace}/pods/${pod.name}`;
  await world.request({ method: 'DELETE', path, body: { gracePeriodSeconds: 30 } });
  await world.time.advance(100);
}

/** The node controller clears `Ready` of the Pods on an unreachable node. */
async function markNotReady(pod: TestPod): Promise<void> {
  const lastTransitionTime = new Date(wallTimeOf(world.time)).toISOString();
  const conditions = [
    { type: 'ContainersReady', status: 'True' },
    { type: 'Ready', status: 'False', lastTransitionTime },
  ];
  await world.status(pod, { conditions });
}

async function powerOff(pod: TestPod): Promise<TestPod> {
  world.crash(pod);
  await world.time.advance(UNREACHABLE_MS);
  return pod;
}

describe('the out-of-service taint', () => {
  test('ends the session and the term of the Pod that it evicts at once, and then the polling', async () => {
    const pod = await powerOff(await holder());
    node.taint = OUT_OF_SERVICE;
    await evict(pod);
    expect(taken.sort()).toEqual(['lock', 'term']);
    expect(revocations(operator.reports)).toMatchObject([
      { by: 'out-of-service', proof: { node: 'node' } },
    ]);
    await world.time.advance(MINUTE);
    expect({ nodeReads, failures: failures(operator.reports) }).toEqual({
      nodeReads: 1,
      failures: [],
    });
  });

  test('ends them if Kubernetes deletes the terminating Pod and its session before the next poll', async () => {
    const pod = await powerOff(await holder());
    const session = world.sessionOf('holder').name;
    await evict(pod);
    await world.time.advance(MINUTE);
    expect(taken).toEqual([]);
    node.taint = OUT_OF_SERVICE;
    await world.deletePod(pod);
    await world.time.advance(POLL_MS);
    expect(world.lease(session)).toBeUndefined();
    expect(taken.sort()).toEqual(['lock', 'term']);
  });

  test.each<[string, () => Promise<unknown>]>([
    ['a process that still renews', async () => evict(await holder())],
    ['a Pod that tolerates it', async () => markNotReady(await powerOff(await holder()))],
    [
      'a sidecar that may serve other nodes',
      async () => evict(await powerOff(await holder(ANY_CONTAINER))),
    ],
    [
      'a process that may run outside its Pod',
      async () => evict(await powerOff(await holder(UNKNOWN_CONTAINER))),
    ],
    [
      'a node whose kubelet reports',
      async () => {
        node.ready = 'False';
        await evict(await powerOff(await holder()));
      },
    ],
  ])('does not apply to %s', async (_, arrange) => {
    node.taint = OUT_OF_SERVICE;
    await arrange();
    await world.time.advance(2 * MINUTE);
    expect(taken).toEqual([]);
  });

  test('does not apply to a process that renews right after the operator has listed its Leases', async () => {
    const pod = await holder();
    pod.host.pause();
    await world.time.advance(UNREACHABLE_MS);
    intercept(operator.requests, async ({ method }, send) => {
      if (method === 'PUT') {
        pod.host.resume();
        await new Promise<void>((resolve) => world.time.schedule(10, resolve));
      }
      return send();
    });
    node.taint = OUT_OF_SERVICE;
    await evict(pod);
    await world.time.advance(MINUTE);
    expect([pod.host.state, taken]).toEqual(['running', []]);
  });

  test('does not end the term of an election with the label reclaim=disabled', async () => {
    const pod = await powerOff(await holder());
    await world.labelNamespace({ 'leasehold.dev/reclaim': 'disabled' });
    node.taint = OUT_OF_SERVICE;
    await evict(pod);
    expect(taken).toEqual(['lock']);
  });
});

describe('a container that was killed and restarted while no operator was watching', () => {
  async function killUnseen(pod: TestPod): Promise<void> {
    operator.stop();
    await world.die(pod);
    await world.time.advance(1_000);
    world.leader();
  }

  test('is replaced after one missed renewal, not after a third of its long TTL', async () => {
    await killUnseen(await holder());
    await world.time.advance(10_000);
    expect(taken).toEqual(['term']);
    await world.time.advance(45_000);
    expect(taken).toEqual(['term', 'lock']);
  });

  test('waits for that third if its session states no interval, as those of version 0.3.0', async () => {
    const pod = await holder();
    const metadata = { annotations: { [TIMING_ANNOTATION]: null } };
    await world.patchLease(world.sessionOf('holder').name, { metadata });
    await killUnseen(pod);
    await world.time.advance(4 * MINUTE);
    expect(taken).toEqual(['term']);
  });
});
