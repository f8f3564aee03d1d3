import { beforeEach, describe, expect, test } from 'vitest';
import type { Refused } from '../../../src/kube/outcome.ts';
import { podLockNotices } from '../../../src/operator/events/pod-lock-notices.ts';
import { failures, intercept, type TestOperator } from '../operator/operator-world.ts';
import { GATE, GRACE_MS, PodLockWorld, STARTUP_GRACE_MS } from './pod-lock-world.ts';

let world: PodLockWorld;
let operator: TestOperator;

beforeEach(async () => {
  world = new PodLockWorld();
  operator = await world.operate();
});

const HOUR_MS = 3_600_000;
const NAMESPACES = '/api/v1/namespaces';

function forbidden(message: string): Refused {
  return {
    kind: 'refused',
    status: 403,
    reason: 'Forbidden',
    message,
    causes: [],
    retryAfter: undefined,
  };
}

async function restartOperator(meanwhile: () => Promise<unknown>): Promise<void> {
  operator.stop();
  await meanwhile();
  operator = await world.operate();
}

async function expectNextAfter(ms: number): Promise<void> {
  await world.time.advance(ms - 1_000);
  expect(world.podNamed('next').isGated).toBe(true);
  await world.time.advance(3_000);
  expect(world.podNamed('next').isGated).toBe(false);
}

describe('a holder with a grace period of 0', () => {
  const spec = { terminationGracePeriodSeconds: 0 };

  test(
    'keeps its lock after an eviction from a lost node, until the node is declared dead',
    { tags: 'long' },
    async () => {
      await world.holderAndNext({}, spec);
      await restartOperator(() => world.remove('holder'));
      await world.time.advance(HOUR_MS);
      expect(world.entries()).toEqual(['holder', 'next']);
      await world.report('holder', { phase: 'Failed' }, 'kube-controller-manager');
      await expectNextAfter(10_000);
      expect(() => world.podNamed('holder')).toThrow('does not exist');
    },
  );

  test('gets its finalizer in the write that ungates it', async () => {
    const finalizers: (readonly string[])[] = [];
    operator.operator.cache.lockingPods.subscribe((_, pod) => {
      if (pod && !pod.isGated) finalizers.push(pod.finalizers);
    });
    await world.gated('holder', {}, spec);
    expect(finalizers[0]).toEqual(['leasehold.dev/lock']);
  });

  test('is released and removed as soon as its kubelet confirms the exit', async () => {
    await world.holderAndNext({}, spec);
    await world.remove('holder');
    await world.exit('holder', 'Failed');
    expect(world.ungated()).toEqual(['next']);
    expect(() => world.podNamed('holder')).toThrow('does not exist');
    expect(world.podNamed('next').finalizers).toEqual([]);
  });

  test("gets a missing finalizer from the next operator, which keeps others' finalizers", async () => {
    await world.holderAndNext({}, spec);
    await restartOperator(() => world.editPod('holder', { finalizers: ['example.com/job'] }));
    expect(world.podNamed('holder').finalizers).toEqual(['example.com/job', 'leasehold.dev/lock']);
    await restartOperator(() => world.exit('holder'));
    expect(world.podNamed('holder').finalizers).toEqual(['example.com/job']);
  });

  test('loses its finalizer when an option ends its hold', async () => {
    await world.holderAndNext({ until: 'ready' }, spec);
    await world.report('holder', { conditions: [{ type: 'Ready', status: 'True' }] });
    expect(world.podNamed('holder').finalizers).toEqual([]);
  });
});

describe('a holder that has not started', () => {
  const pulling = { waiting: { reason: 'ContainerCreating' } };
  const unknown = { terminated: { exitCode: 137, reason: 'ContainerStatusUnknown' } };
  const reject = () =>
    world.report('holder', { phase: 'Failed', reason: 'OutOfcpu', containerStatuses: null });
  const fail = (state: object, more = {}) =>
    world.report('holder', {
      phase: 'Failed',
      containerStatuses: [{ ...world.containerStatus(state), ...more }],
    });

  beforeEach(async () => {
    await world.gated('holder', { 'at-most': '1h30m' });
    await world.gated('next');
    world.bind('holder');
  });

  test('keeps its lock for all of `at-most` after a late start', { tags: 'long' }, async () => {
    await world.report('holder', { containerStatuses: [world.containerStatus(pulling)] });
    await world.time.advance(2 * HOUR_MS);
    await world.start('holder');
    await expectNextAfter(1.5 * HOUR_MS);
  });

  test('keeps its lock for a longer margin after a forced deletion', async () => {
    await world.report('holder', { containerStatuses: [world.containerStatus(pulling)] });
    await world.remove('holder');
    await expectNextAfter(STARTUP_GRACE_MS);
  });

  test.each([
    ['rejects it', reject],
    ['fails it while its container waits', () => fail(pulling)],
    ['fails it without having created its container', () => fail(unknown)],
  ])('is released at once if the kubelet %s', async (_, end) => {
    await end();
    expect(world.ungated()).toEqual(['next']);
  });

  test.each([
    ['an id', { containerID: 'containerd://1' }],
    ['a last state', { lastState: unknown }],
    ['a restart', { restartCount: 1 }],
  ])(
    'keeps its lock for the grace period if %s shows that its container may have run',
    async (_, history) => {
      await fail(unknown, history);
      await expectNextAfter(GRACE_MS);
    },
  );

  test('keeps its lock for the longer margin if it starts and a restarted kubelet then rejects it', async () => {
    await world.start('holder');
    await reject();
    await expectNextAfter(STARTUP_GRACE_MS);
  });
});

describe('`until: exited:<container>`', () => {
  const exited = (exitCode: number, reason = 'Error') => ({
    terminated: { containerID: 'containerd://1', exitCode, reason },
  });
  const running = { running: {} };
  const onFailure = { restartPolicy: 'OnFailure' };
  const restartAll = {
    restartPolicy: 'Never',
    restartPolicyRules: [{ action: 'RestartAllContainers' }],
  };

  test.each([
    ['ends the hold after a success', 'OnFailure', {}, exited(0), running, true],
    ['ends the hold after a final failure', 'Never', {}, exited(1), running, true],
    ['ignores a failure that is retried', 'OnFailure', {}, exited(1), running, false],
    ['ignores other containers', 'Never', {}, running, exited(0), false],
    ['ignores a lost container', 'Never', {}, exited(137, 'Unknown'), running, false],
    ['ignores a failure that the container retries', 'Never', onFailure, exited(1), running, false],
    ["ends the hold by the container's policy", 'Always', onFailure, exited(0), running, true],
    ['respects restart rules', 'Never', restartAll, exited(1), running, false],
  ])('%s', async (_, restartPolicy, settings, main, proxy, isReleased) => {
    const containers = [
      { name: 'main', image: 'x', ...settings },
      { name: 'proxy', image: 'x' },
    ];
    await world.holderAndNext({ until: 'exited:main' }, { restartPolicy, containers });
    const containerStatuses = [
      world.containerStatus(main),
      { ...world.containerStatus(proxy), name: 'proxy' },
    ];
    await world.report('holder', { containerStatuses });
    await world.time.advance(5_000);
    expect(world.entries()).toEqual(isReleased ? ['next'] : ['holder', 'next']);
    expect(operator.reports.filter(({ type }) => type === 'lost')).toEqual([]);
  });

  test.each([
    ['Never', 'Always'],
    ['OnFailure', 'Never'],
    ['Always', 'Never'],
  ])(
    'is invalid with the policies %s of the Pod and %s of the container',
    async (restartPolicy, own) => {
      const containers = [{ name: 'main', image: 'x', restartPolicy: own }];
      await world.gated('pod', { until: 'exited:main' }, { restartPolicy, containers });
      expect(world.podNamed('pod').invalid).toContain('restartPolicy');
      // An older operator may have granted such a Pod its lock.
      await world.report('pod', { containerStatuses: [world.containerStatus(exited(0))] });
      expect(world.podNamed('pod').finishedContainers).toEqual([]);
    },
  );
});

describe('a Pod that cannot start', () => {
  /** Rejects the operator's updates of the Pods in the returned set. */
  function rejectUpdates(message = 'admission webhook "scc" denied the request'): Set<string> {
    const names = new Set<string>();
    intercept(operator.requests, (request, send) =>
      request.method === 'PATCH' && names.has(request.path.split('/pods/')[1] ?? '')
        ? Promise.resolve(forbidden(message))
        : send(),
    );
    return names;
  }

  test("joins the queue only after another controller's gate is removed", async () => {
    const schedulingGates = [{ name: 'kueue.x-k8s.io/admission' }, GATE];
    for (const name of ['low', 'high']) await world.gated(name, {}, { schedulingGates });
    expect(world.entries()).toEqual([]);
    for (const name of ['high', 'low']) {
      await world.patch(`${NAMESPACES}/default/pods/${name}`, {
        spec: { schedulingGates: [GATE] },
      });
      await world.idle();
    }
    expect(world.entries()).toEqual(['high', 'low']);
  });

  test('stays out of the queue for as long as admission rejects its ungating', async () => {
    const rejected = rejectUpdates().add('first');
    await world.gated('first');
    await world.gated('next');
    expect(world.entries()).toEqual(['next']);
    expect(operator.reports.find(({ type }) => type === 'failed')).toMatchObject({
      pod: { name: 'first' },
      error: { message: expect.stringContaining('webhook "scc"') as unknown },
    });
    rejected.clear();
    await world.time.advance(61_000);
    expect(world.entries()).toEqual(['next', 'first']);
  });

  test('is skipped if admission starts to reject its ungating while it is queued', async () => {
    for (const name of ['holder', 'a', 'b', 'next']) await world.gated(name);
    await world.time.advance(10_000);
    rejectUpdates().add('a').add('b');
    await world.remove('holder');
    expect(world.entries()).toEqual(['next']);
    expect(world.ungated()).toEqual(['next']);
  });

  test('keeps the lock if another operator has granted it, despite an earlier rejection', async () => {
    rejectUpdates().add('holder');
    await world.gated('holder');
    const other = world.operator({ podLocks: true });
    const delivered = Promise.withResolvers<undefined>();
    intercept(other.requests, ({ method, query }, send) =>
      method === 'PATCH' && !query?.dryRun ? delivered.promise.then(send) : send(),
    );
    other.lead();
    await world.idle();
    await world.gated('next');
    await world.time.advance(10_000);
    delivered.resolve(undefined);
    await world.idle();
    expect(world.ungated()).toEqual(['holder']);
    expect(world.entries()).toEqual(['holder', 'next']);
  });

  test('stays gated in a paused lock that was already granted to it', async () => {
    const rejected = rejectUpdates(
      'User "operator" cannot patch resource "pods" in API group ""',
    ).add('job');
    const override = async (value: string | null) => {
      await world.patchLease('database', {
        metadata: { annotations: { 'leasehold.dev/permits': value } },
      });
      rejected.clear();
      await world.time.advance(60_000);
    };
    await world.gated('job');
    await override('limit=0 stated=1');
    expect(world.ungated()).toEqual([]);
    await override(null);
    expect(world.ungated()).toEqual(['job']);
  });
});

describe('Pods that state different numbers of permits', () => {
  async function create(permits: string, ...names: string[]): Promise<void> {
    for (const name of names) await world.gated(name, { permits });
  }

  test('use the higher number once the last Pod with the lower one has left', async () => {
    await create('2', 'a');
    await create('3', 'b', 'c', 'd', 'e');
    expect(world.ungated()).toEqual(['a', 'b']);
    await world.remove('a');
    expect(world.ungated()).toEqual(['b', 'c', 'd']);
    expect(failures(operator.reports)).toEqual([]);
  });

  test('use a lower number at once', async () => {
    await create('3', 'a', 'b', 'c');
    await create('2', 'd', 'e');
    await world.remove('a');
    expect(world.ungated()).toEqual(['b', 'c']);
    await world.remove('b');
    expect(world.ungated()).toEqual(['c', 'd']);
  });

  test('do not escape a resize', async () => {
    await create('3', 'a');
    const annotations = { 'leasehold.dev/permits': 'limit=1 stated=3' };
    await world.patchLease('database', { metadata: { annotations } });
    await create('2', 'b');
    expect(world.ungated()).toEqual(['a']);
  });

  test.each([
    ['2', '3', 'limit=5 stated=2'],
    ['5', '4', 'limit=3 stated=5'],
    ['5', '3', 'limit=8 stated=5'],
    ['2', '4', 'limit=3 stated=2'],
  ])(
    'share three permits if they state %s and %s after the resize %s',
    async (old, next, resized) => {
      await create(old, 'a');
      const annotations = { 'leasehold.dev/permits': resized };
      await world.patchLease('database', { metadata: { annotations } });
      await create(next, 'b', 'c', 'd', 'e');
      expect(world.ungated()).toEqual(['a', 'b', 'c']);
    },
  );

  test.each([
    ['a pause', 'limit=0 stated=4'],
    ['a resize', 'limit=1 stated=4'],
  ])('keep a lower number after %s of the higher one ends', async (_, resized) => {
    const override = async (value: string | null) => {
      const annotations = { 'leasehold.dev/permits': value };
      await world.patchLease('database', { metadata: { annotations } });
      await world.idle();
    };
    await create('4', 'a');
    await override(resized);
    await create('2', 'b', 'c', 'd');
    await world.time.advance(5_000);
    expect(world.ungated()).toEqual(['a']);
    await override(null);
    expect(world.ungated()).toEqual(['a', 'b']);
  });
});

describe('a second namespace', () => {
  async function createPod(name: string, annotations: object): Promise<void> {
    const metadata = { name, labels: { 'leasehold.dev/lock': 'database' }, annotations };
    const spec = { schedulingGates: [GATE], containers: [{ name: 'main', image: 'x' }] };
    await world.request({
      method: 'POST',
      path: `${NAMESPACES}/team/pods`,
      body: { metadata, spec },
    });
    await world.idle();
  }

  beforeEach(async () => {
    await world.request({ method: 'POST', path: NAMESPACES, body: { metadata: { name: 'team' } } });
  });

  test("does not learn the names of the first one's Pods from a LockFailed Event", async () => {
    intercept(operator.requests, (request, send) =>
      JSON.stringify(request.body ?? {}).includes('holder.leasehold.dev')
        ? Promise.resolve(forbidden('a policy rejects the entry of Pod payroll'))
        : send(),
    );
    intercept(operator.requests, ({ path }, send) =>
      path.endsWith('/subjectaccessreviews') ? Promise.resolve(forbidden('denied')) : send(),
    );
    await createPod('stranger', { 'leasehold.dev/lock-namespace': 'default' });
    await world.gated('payroll');
    const events = () =>
      operator.reports
        .splice(0)
        .flatMap(podLockNotices)
        .filter(({ notice }) => notice.reason === 'LockFailed')
        .map(({ subject, notice }) => `${subject.name}: ${notice.message}`)
        .join('\n');
    await world.time.advance(5_000);
    const shared = events();
    expect(shared).toMatch(/^stranger: .*log has the cause/);
    expect(shared).not.toContain('Pod payroll');
    await world.request({ method: 'DELETE', path: `${NAMESPACES}/team/pods/stranger` });
    await world.time.advance(10_000);
    expect(events()).toMatch(/^payroll: .*Pod payroll/);
  });

  test('that is restored from a backup does not wait for the Pods of the original', async () => {
    await world.holderAndNext();
    const { name, labels, annotations } = world.lease('database')?.metadata ?? {};
    const path = '/apis/coordination.k8s.io/v1/namespaces/team/leases';
    await world.request({
      method: 'POST',
      path,
      body: { metadata: { name, labels, annotations } },
    });
    await createPod('copy', { 'leasehold.dev/fence': '1' });
    await world.time.advance(5_000);
    expect(world.ungated()).toEqual(['holder', 'copy']);
    expect(world.podNamed('copy').fence).not.toBe('1');
    expect(world.entries()).toEqual(['holder', 'next']);
    expect(operator.reports.filter(({ type }) => type === 'lost')).toEqual([]);
  });

  test.each([
    ['forbidden', ['default', 'team']],
    ['not watched', ['default']],
  ])('that is %s keeps its locks until it is deleted', { tags: 'long' }, async (_, namespaces) => {
    const allowed = { kind: 'done', body: { status: { allowed: true } }, serverTime: undefined };
    const isReview = ({ path }: { path: string }) => path.endsWith('/subjectaccessreviews');
    intercept(operator.requests, (request, send) =>
      isReview(request) ? Promise.resolve(allowed as never) : send(),
    );
    for (const name of ['holder', 'waiter']) {
      await createPod(name, { 'leasehold.dev/lock-namespace': 'default' });
    }
    await world.gated('next');
    operator.stop();
    operator = world.operator({ podLocks: true, namespaces });
    const { requests } = operator;
    const denial = forbidden('User "operator" cannot get resource "pods" in API group ""');
    const openWatch = requests.openWatch.bind(requests);
    requests.openWatch = (path, ...rest) =>
      path.includes('/team/') ? Promise.resolve(denial) : openWatch(path, ...rest);
    operator.lead();
    await world.idle();
    intercept(requests, (request, send) => {
      if (isReview(request)) return Promise.resolve(allowed as never);
      return request.path.includes('/team/') ? Promise.resolve(denial) : send();
    });
    await world.time.advance(2 * STARTUP_GRACE_MS);
    expect(world.entries()).toEqual(['holder', 'waiter', 'next']);

    await world.request({ method: 'DELETE', path: `${NAMESPACES}/team` });
    await world.time.advance(STARTUP_GRACE_MS + 30_000);
    expect(world.entries()).toEqual(['next']);
    expect(world.ungated()).toEqual(['next']);
  });
});
