import { beforeEach, describe, expect, test } from 'vitest';
import { checkLostNodes } from '../../../src/admin/commands/doctor/check-lost-nodes.ts';
import { checkStuck } from '../../../src/admin/commands/doctor/check-stuck.ts';
import { listSnapshot } from '../../../src/inspect/list.ts';
import { operatorLog } from '../../../src/operator/events/log.ts';
import {
  ANY_CONTAINER,
  TIMING_ANNOTATION,
  UNKNOWN_CONTAINER,
} from '../../../src/protocol/lease.ts';
import { wallTimeOf } from '../../../src/testing/virtual/host.ts';
import { untilAborted } from '../../../src/util/abort.ts';
import {
  failures,
  intercept,
  OperatorWorld,
  revocations,
  type TestOperator,
  type TestPod,
} from './operator-world.ts';
import { MINUTE } from '../support/world/helpers.ts';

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
  serveNode(operator);
  await world.time.advance(1_000);
});

function serveNode({ requests }: Pick<TestOperator, 'requests'>): void {
  intercept(requests, ({ path }, send) => {
    if (path !== '/api/v1/nodes/node') return send();
    nodeReads += 1;
    const status = {
      conditions: [
        { type: 'Ready', status: node.ready, lastTransitionTime: '2026-01-01T00:00:00Z' },
      ],
    };
    const body = { spec: { taints: [{ key: node.taint }] }, status };
    return Promise.resolve({ kind: 'done', body: body as never, serverTime: undefined });
  });
}

/** Starts a Pod that holds a lock and leads, both with a long TTL, and a process that waits for both. */
async function holder(container = 'main', ttl = TTL_SECONDS): Promise<TestPod> {
  const pod = world.process('holder', (await world.pod('holder')).uid, container, ttl);
  const options = { ttl: ttl * 1_000 };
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
  ])('does not apply to %s', { tags: 'long' }, async (_, arrange) => {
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

describe('with a TTL of half an hour, the out-of-service taint', () => {
  const HALF_AN_HOUR = 1_800;
  /** A little more than 1.3 renewal intervals. */
  const SILENCE_MS = 165_000;
  const STEPS = {
    taint: () => Promise.resolve((node.taint = OUT_OF_SERVICE)),
    evict,
    'delete the Pod': (pod: TestPod) => world.deletePod(pod),
    'delete the session': () => world.deleteLease(world.sessionOf('holder').name),
  };

  async function lose(pod: TestPod): Promise<TestPod> {
    await markNotReady(await powerOff(pod));
    await world.time.advance(POLL_MS);
    return pod;
  }

  function logOfOperator(): string[] {
    const lines: string[] = [];
    const write = (_: object, message: string): void => void lines.push(message);
    operator.reports.forEach(
      operatorLog({ debug: write, info: write, warn: write, error: write }, operator.host),
    );
    return lines;
  }

  describe.each([0, 20_000, 5 * MINUTE])(
    'with %i ms between the steps',
    { tags: 'long' },
    (gap) => {
      test.for<(keyof typeof STEPS)[]>([
        ['taint', 'evict', 'delete the Pod'],
        ['evict', 'taint', 'delete the Pod'],
        ['evict', 'delete the Pod', 'taint'],
        ['taint', 'delete the session', 'evict'],
        ['evict', 'delete the session', 'taint'],
        ['delete the session', 'delete the Pod', 'taint'],
        ['delete the session', 'taint', 'delete the Pod'],
      ])('frees the holder, and is named in the log: %s, %s, %s', async (steps) => {
        const pod = await lose(await holder('main', HALF_AN_HOUR));
        for (const step of steps) {
          if (node.taint !== OUT_OF_SERVICE) expect(taken).toEqual([]);
          await STEPS[step](pod);
          await world.time.advance(gap);
        }
        await world.time.advance(SILENCE_MS);
        expect(taken.sort()).toEqual(['lock', 'term']);
        for (const action of ['revoked session', 'released Lease']) {
          expect(logOfOperator().filter((line) => line.startsWith(action))).toEqual([
            expect.stringContaining(OUT_OF_SERVICE),
          ]);
        }
      });
    },
  );

  test.each([
    ['has always renewed', 0],
    ['was silent in an old list', SILENCE_MS],
  ])(
    'lets a live process that %s notice the deletion of its session first',
    { tags: 'long' },
    async (_, silence) => {
      const pod = await holder('main', HALF_AN_HOUR);
      const held = await world.time.settled(pod.leasehold.lock('y').acquire());
      pod.host.pause();
      await world.time.advance(silence);
      await markNotReady(pod);
      await world.time.advance(POLL_MS);
      pod.host.resume();
      await world.time.advance(3 * MINUTE);
      node.taint = OUT_OF_SERVICE;
      await STEPS['delete the session']();
      await world.deletePod(pod);
      await world.time.advance(2 * POLL_MS);
      expect([held.valid, taken]).toEqual([true, []]);
      await world.time.advance(SILENCE_MS);
      expect([held.valid, taken]).toEqual([false, ['lock']]);
    },
  );

  test.each([
    ['has expired without a waiter', 0, 40 * MINUTE],
    ['has a lock delay, after that delay', 10 * MINUTE, 0],
  ])('frees a lock that %s', async (_, lockDelay, wait) => {
    const pod = world.process('holder', (await world.pod('holder')).uid, 'main', HALF_AN_HOUR);
    await world.time.settled(pod.leasehold.lock('x', { lockDelay }).acquire());
    await evict(await lose(pod));
    await world.time.advance(wait);
    node.taint = OUT_OF_SERVICE;
    await world.deletePod(pod);
    await world.time.advance(lockDelay + POLL_MS);
    expect(world.lease('x') !== undefined).toBe(lockDelay > 0);
    await world.time.advance(SILENCE_MS + 5 * MINUTE);
    expect(world.lease('x')).toBeUndefined();
  });

  test('moves a job whose standby has already found the session deleted', async () => {
    const runJob = async ({ name, leasehold }: TestPod): Promise<void> => {
      const job = leasehold.job('report', { every: '1m', atMost: '2h', catchUp: 'last' });
      void job.run(({ signal }) => {
        taken.push(name);
        return untilAborted(signal);
      });
      await world.time.advance(MINUTE);
    };
    const pod = world.process('holder', (await world.pod('holder')).uid, 'main', HALF_AN_HOUR);
    await runJob(pod);
    await runJob(world.process('standby', ''));
    await world.deletePod(await lose(pod));
    await world.time.advance(MINUTE);
    expect(taken).toEqual(['holder']);
    node.taint = OUT_OF_SERVICE;
    await world.time.advance(SILENCE_MS);
    expect(taken).toEqual(['holder', 'standby']);
  });

  test('ends the term of a Pod that was deleted before the operator led, and doctor reports the lock', async () => {
    const standby = world.operator();
    serveNode(standby);
    operator.stop();
    const pod = await lose(await holder('main', HALF_AN_HOUR));
    node.taint = OUT_OF_SERVICE;
    await world.deletePod(pod);
    await world.time.advance(POLL_MS);
    standby.lead();
    await world.time.advance(SILENCE_MS);
    expect(taken).toEqual(['term']);
    const { snapshot } = await listSnapshot(standby.requests, standby.host, {
      namespace: 'default',
    });
    expect(checkStuck(snapshot)[0]?.remedy).toContain('release x --force');
  });

  test('is no longer awaited one TTL after the deletion of the Pod', async () => {
    const pod = await holder('main', HALF_AN_HOUR);
    await world.time.settled(pod.leasehold.election('without-candidates').acquire());
    await world.deletePod(await lose(pod));
    await world.time.advance(32 * MINUTE);
    expect(nodeReads).toBeGreaterThan(0);
    nodeReads = 0;
    await world.time.advance(5 * MINUTE);
    expect(nodeReads).toBe(0);
  });
});

describe('doctor', () => {
  async function findings() {
    const person = world.process('person', '');
    serveNode(person);
    const { snapshot } = await listSnapshot(person.requests, person.host, { namespace: 'default' });
    return checkLostNodes(person.requests, snapshot);
  }

  async function expectProblem(problem: string, ...remedies: string[]): Promise<void> {
    await world.time.advance(POLL_MS);
    expect(await findings()).toMatchObject(
      remedies.map((text) => ({
        data: { problem },
        remedy: expect.stringContaining(text) as string,
      })),
    );
    expect(taken).toEqual([]);
  }

  test('names each step that frees a Pod which tolerates the taint', async () => {
    const pod = await holder();
    expect(await findings()).toEqual([]);
    await markNotReady(await powerOff(pod));
    node.ready = 'False';
    await expectProblem('not-tainted', 'kubectl taint node node', OUT_OF_SERVICE);
    node.taint = OUT_OF_SERVICE;
    await expectProblem('kubelet-reports', 'shut the node down', 'shut the node down');
    node.ready = 'Unknown';
    await expectProblem('not-evicted', 'kubectl delete pod holder', 'kubectl delete pod holder');
    await world.deletePod(pod);
    await world.time.advance(POLL_MS);
    expect(taken.sort()).toEqual(['lock', 'term']);
    expect(await findings()).toEqual([]);
  });

  test.each([
    ['not-located', UNKNOWN_CONTAINER],
    ['not-freed', ANY_CONTAINER],
  ])(
    'reports %s for the container %s, which the operator leaves alone',
    async (problem, container) => {
      const pod = await powerOff(await holder(container));
      node.taint = OUT_OF_SERVICE;
      await evict(pod);
      await expectProblem(problem, 'revoke holder-', 'resign leader --force');
      await world.deletePod(pod);
      if (container === ANY_CONTAINER) await expectProblem('pod-missing', 'resign leader --force');
    },
  );

  test('does not blame a ready node for a silent holder', async () => {
    await powerOff(await holder());
    node.ready = 'True';
    expect(await findings()).toEqual([]);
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

  test('waits for that third if its session states no interval', async () => {
    const pod = await holder();
    const metadata = { annotations: { [TIMING_ANNOTATION]: null } };
    await world.patchLease(world.sessionOf('holder').name, { metadata });
    await killUnseen(pod);
    await world.time.advance(4 * MINUTE);
    expect(taken).toEqual(['term']);
  });
});
