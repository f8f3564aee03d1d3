import { beforeEach, describe, expect, test } from 'vitest';
import { readPodEvidence } from '../../../src/admin/commands/doctor/pod-evidence.ts';
import { listSnapshot } from '../../../src/inspect/list.ts';
import type { PodLockProblemKind } from '../../../src/diagnosis/pod-locks/kinds.ts';
import { wallTimeOf } from '../../../src/testing/virtual/host.ts';
import { intercept, type TestOperator } from '../operator/operator-world.ts';
import { GATE, GRACE_MS, noticesAbout } from './pod-lock-world.ts';
import { PodRemedyWorld } from './pod-remedy-world.ts';
import { must } from '../support/world/helpers.ts';

const NO_GATE = { schedulingGates: [] };

let world: PodRemedyWorld;
let operator: TestOperator;

beforeEach(async () => {
  world = new PodRemedyWorld();
  operator = await world.operate();
});

/** Expects the problem, and its Event on this Pod. */
async function reported(kind: PodLockProblemKind, pod: string, ms?: number) {
  const problem = await world.expectProblem(kind, ms);
  expect(noticesAbout(operator, pod).join('\n')).toContain(`${problem.reason}: ${problem.cause}`);
  return problem;
}

async function createElsewhere(name: string, annotations = {}): Promise<void> {
  const metadata = { name, labels: { 'leasehold.dev/lock': 'database' }, annotations };
  const spec = { schedulingGates: [GATE], containers: [{ name: 'main', image: 'x' }] };
  await world.request({
    method: 'POST',
    path: '/api/v1/namespaces/kube-public/pods',
    body: { metadata, spec },
  });
  await world.idle();
}

describe('a Pod that runs without its lock', () => {
  test.each([
    ['its Lease was deleted', () => world.deleteLease('database')],
    ['a forced release', () => world.releaseByForce('database')],
  ])('is reported and stopped after %s', async (_, mistake) => {
    await world.holderAndNext();
    await mistake();
    await world.carryOut(await reported('lock-lost', 'holder'));
    await world.expectSolved('next');
  });

  test('is reported and stopped after its gate was removed', async () => {
    await world.holderAndNext();
    await world.patch('/api/v1/namespaces/default/pods/next', { spec: NO_GATE });
    await world.carryOut(await reported('not-gated', 'next'));
    await world.expectSolved('holder');
  });
});

test.each<[PodLockProblemKind, Record<string, string>, object]>([
  ['not-gated', {}, NO_GATE],
  ['lock-lost', { fence: '65536' }, NO_GATE],
  ['invalid-request', { permits: 'two' }, {}],
  ['other-gate', {}, { schedulingGates: [GATE, { name: 'example.com/last' }] }],
])(
  '%s ends when the Pod is replaced from a corrected template',
  { tags: 'long' },
  async (kind, options, spec) => {
    await world.gated('holder');
    await world.start('holder');
    await world.gated('wrong', options, spec);
    await world.carryOut(await reported(kind, 'wrong', 310_000));
    await world.gated('corrected');
    await world.expectSolved('holder');
    await world.exit('holder');
    await world.expectSolved('corrected');
  },
);

describe('a holder that does not work', () => {
  const waiting = (reason: string) => [world.containerStatus({ waiting: { reason } })];

  test.each<[PodLockProblemKind, string, () => object]>([
    [
      'holder-not-ready',
      'main (CrashLoopBackOff)',
      () => ({ initContainerStatuses: waiting('CrashLoopBackOff') }),
    ],
    [
      'holder-unschedulable',
      'no nodes',
      () => ({
        conditions: [
          { type: 'PodScheduled', status: 'False', reason: 'Unschedulable', message: 'no nodes' },
        ],
      }),
    ],
    [
      'holder-not-ready',
      'main (ErrImagePull)',
      () => ({ containerStatuses: waiting('ErrImagePull') }),
    ],
    [
      'holder-not-working',
      'main is not running (CrashLoopBackOff)',
      () => ({ phase: 'Running', containerStatuses: waiting('CrashLoopBackOff') }),
    ],
  ])(
    'is reported as %s with "%s", and passes the lock on when deleted',
    async (kind, text, status) => {
      await world.gated('holder');
      await world.gated('next');
      if (kind !== 'holder-unschedulable') world.bind('holder');
      await world.report('holder', status());
      const problem = await reported(kind, 'next');
      expect(problem.cause).toContain(text);
      await world.carryOut(problem);
      await world.expectSolved('next');
    },
  );

  test('stays reported during the short runs of a crash loop, until it is stable', async () => {
    await world.holderAndNext();
    const lastState = { terminated: { exitCode: 1, finishedAt: world.timestamp } };
    await world.report('holder', {
      containerStatuses: [
        { ...world.containerStatus({ running: {} }), restartCount: 4, lastState },
      ],
    });
    await reported('holder-not-working', 'next');
    await world.time.advance(360_000);
    expect(world.problems()).toEqual([]);
  });

  test('because only its proxy runs no longer blocks with the advised annotation', async () => {
    const meshed = {
      restartPolicy: 'Never',
      containers: ['main', 'proxy'].map((name) => ({ name, image: 'x' })),
    };
    const finishWork = (name: string) => {
      const terminated = {
        containerID: 'c://1',
        exitCode: 0,
        reason: 'Completed',
        finishedAt: world.timestamp,
      };
      const proxy = { ...world.containerStatus({ running: {} }), name: 'proxy' };
      return world.report(name, {
        containerStatuses: [world.containerStatus({ terminated }), proxy],
      });
    };
    await world.holderAndNext({}, meshed);
    await finishWork('holder');
    const problem = await reported('holder-not-working', 'next');
    expect(problem.cause).toContain('main has exited, and only proxy still runs');
    await world.carryOut(problem);
    await world.time.advance(GRACE_MS);
    await world.expectSolved('next');

    const until = must(/until: (\S+)"/.exec(problem.remedy[0].text)?.[1]);
    await world.gated('corrected', { until }, meshed);
    await world.gated('last');
    await world.exit('next');
    await world.expectSolved('corrected');
    await finishWork('corrected');
    await world.start('last');
    await world.time.advance(400_000);
    expect(world.problems()).toEqual([]);
  });

  test('because its program waits for the same lock is replaced by a Pod without the label', async () => {
    await world.gated('holder');
    await world.start('holder');
    const program = world.process('program', '');
    void program.leasehold.lock('database').acquire();
    await world.time.advance(1_000);
    const [key, entry] = must(
      Object.entries(world.lease('database')?.metadata.annotations ?? {}).find(([name]) =>
        name.startsWith('queue.'),
      ),
    );
    await world.patchLease('database', {
      metadata: {
        annotations: { [key]: `${entry} principal=pod:${world.podNamed('holder').uid}` },
      },
    });
    const problem = await reported('waits-for-itself', 'holder');
    world.crash(program);
    await world.carryOut(problem);
    await world.podWith('database', 'unlabelled');
    expect([world.problems(), world.entries()]).toEqual([[], ['process']]);
  });
});

describe('a holder that ends', () => {
  beforeEach(() => world.holderAndNext({}, { terminationGracePeriodSeconds: 90 }));

  test('without confirmation keeps the lock until the reported time', async () => {
    await world.report('holder', { phase: 'Failed' }, 'kube-controller-manager');
    const { until = 0 } = await reported('holder-ending', 'next');
    await world.time.advance(until - wallTimeOf(world.time) - 1_000);
    expect(world.ungated()).toEqual([]);
    await world.time.advance(3_000);
    await world.expectSolved('next');
  });

  test('by a forced deletion keeps the lock for the reported time', async () => {
    await world.remove('holder');
    expect((await reported('holder-missing', 'next')).remedy[0].text).toContain('for 100 s');
    await world.time.advance(60_000);
    await world.expectSolved('next');
  });

  test('slowly on a healthy node gets no advice to shut the node down', async () => {
    await world.editPod('holder', { finalizers: ['example.com/cleanup'] });
    await world.remove('holder', 90);
    expect((await reported('holder-ending', 'next')).until).toBe(
      world.podNamed('holder').deletionDeadline,
    );
    await reported('holder-not-stopping', 'next', 90_000);
    expect(noticesAbout(operator, 'next').join()).not.toMatch(/shut|taint/);
    await world.exit('holder');
    await world.expectSolved('next');
  });

  test('with its node is reported at once, and released after the taint', async () => {
    const conditions = [
      { type: 'Ready', status: 'False', lastTransitionTime: world.timestamp },
      { type: 'ContainersReady', status: 'True' },
    ];
    await world.report('holder', { conditions }, 'kube-controller-manager');
    await world.carryOut(await reported('holder-node-lost', 'next', 3_000));
    await world.time.advance(100_000);
    await world.expectSolved('next');
  });
});

describe('a waiter without a working holder', () => {
  test('starts when its paused lock is resumed', async () => {
    await world.resizeTo('database', 0);
    await world.gated('next');
    await world.carryOut(await reported('paused', 'next'));
    await world.expectSolved('next');
  });

  test.each(['before', 'after'])(
    'starts when the policy is fixed that rejected it %s its grant',
    async (when) => {
      let isRejecting = true;
      const rejection = {
        kind: 'refused',
        status: 422,
        reason: 'Invalid',
        message: 'denied',
        causes: [],
        retryAfter: undefined,
      } as const;
      intercept(operator.requests, ({ method, path, query }, send) => {
        const applies =
          method === 'PATCH' &&
          path.endsWith('/pods/next') &&
          (when === 'before' || !query?.dryRun);
        return isRejecting && applies ? Promise.resolve(rejection) : send();
      });
      await world.gated('next');
      await world.time.advance(2_000);
      await world.gated('later');
      await reported('not-processed', when === 'before' ? 'next' : 'later');
      isRejecting = false;
      await world.remove('later');
      await world.time.advance(120_000);
      await world.expectSolved('next');
    },
  );

  test('starts when an operator runs again', async () => {
    await world.holderAndNext();
    operator.stop();
    await world.exit('holder');
    await world.expectProblem('not-processed');
    const restarted = await world.operate();
    await world.expectSolved('next');
    expect(noticesAbout(restarted, 'next').join()).not.toContain('LockStalled');
  });

  test('starts when a restored entry is removed, and the original keeps its lock', async () => {
    await createElsewhere('production');
    const original = must(world.leases('lock')[0]);
    // The entries of older operators do not name their lock's namespace.
    const saved = JSON.stringify(original.metadata.annotations).replace(' in=kube-public', '');
    await world.createLock('database', JSON.parse(saved) as object, original.spec);
    await world.gated('next');
    await world.carryOut(await reported('holder-copied', 'next'));
    expect([world.problems(), world.entries()]).toEqual([[], ['next']]);
    expect(world.leases('lock')).toContainEqual(original);
    expect(noticesAbout(operator, 'production')).toEqual([]);
  });
});

describe('a rolling update', () => {
  const own = (pod: string, kind: string, revision: string) => {
    const owner =
      kind === 'Deployment'
        ? { kind: 'ReplicaSet', name: `web-${revision}` }
        : { kind, name: 'web' };
    const label = kind === 'Deployment' ? 'pod-template-hash' : 'controller-revision-hash';
    return world.editPod(pod, {
      labels: { [label]: revision },
      ownerReferences: [{ apiVersion: 'apps/v1', uid: 'u', ...owner }],
    });
  };
  beforeEach(() => world.holderAndNext());

  test.each([
    ['Deployment', '"maxUnavailable":"100%"'],
    ['DaemonSet', '"maxSurge":0'],
  ])(
    'of a %s gets the advice %s, and continues once the holder stops first',
    async (kind, text) => {
      await own('holder', kind, 'a');
      await own('next', kind, 'b');
      await reported('rollout-deadlock', 'next');
      const notices = noticesAbout(operator, 'next').join();
      expect(notices).toMatch(new RegExp(`kubectl patch ${kind.toLowerCase()} web .*${text}`));
      expect(notices).not.toContain('leasehold.dev/until');
      await world.terminate('holder');
      await world.expectSolved('next');
    },
  );

  test('of a StatefulSet continues when its Pods are deleted', async () => {
    for (const pod of ['holder', 'next']) await own(pod, 'StatefulSet', 'a');
    await world.time.advance(40_000);
    expect(noticesAbout(operator, 'next').at(-1)).toMatch(
      /web cannot roll out.*: kubectl delete pod next holder -n default --ignore-not-found$/,
    );
    await own('next', 'StatefulSet', 'b');
    await world.carryOut(await reported('rollout-deadlock', 'next'));
    await world.holderAndNext();
    for (const pod of ['holder', 'next']) await own(pod, 'StatefulSet', 'b');
    await world.expectSolved('holder');
  });
});

test("doctor reads the operator's error about a Pod, and not about an earlier Pod of that name", async () => {
  operator.stop();
  await world.gated('next');
  await world.expectProblem('not-processed');
  const own = world.podNamed('next').uid;
  for (const [name, uid] of Object.entries({ current: own, earlier: 'other' })) {
    const involvedObject = { kind: 'Pod', namespace: 'default', name: 'next', uid };
    const body = { metadata: { name }, involvedObject, reason: 'LockFailed', message: name };
    await world.request({ method: 'POST', path: '/api/v1/namespaces/default/events', body });
  }
  const { requests, host } = world.process('person', '');
  const { snapshot } = await listSnapshot(requests, host, { namespace: 'default' });
  expect((await readPodEvidence(requests, snapshot)).errors).toEqual(new Map([[own, 'current']]));
});

test('no Event names a holder to a Pod without access to the lock', async () => {
  const denied = { kind: 'done', body: { status: { allowed: false } }, serverTime: undefined };
  intercept(operator.requests, ({ path }, send) =>
    path.endsWith('/subjectaccessreviews') ? Promise.resolve(denied as never) : send(),
  );
  await world.gated('secret');
  void world.process('secret-program', '').leasehold.lock('database').acquire();
  await createElsewhere('stranger', {
    'leasehold.dev/lock-namespace': 'default',
    'leasehold.dev/permits': '2',
  });
  await world.time.advance(400_000);
  expect(world.problems().map(({ kind }) => kind)).toEqual([
    'holder-not-ready',
    'permits-disagree',
  ]);
  const notices = noticesAbout(operator, 'stranger').join();
  expect(notices).toContain('LockForbidden');
  expect(notices).not.toContain('secret');
});
