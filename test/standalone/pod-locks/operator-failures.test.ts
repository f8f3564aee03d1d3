import { beforeEach, describe, expect, test } from 'vitest';
import { noResponse } from '../../../src/kube/outcome.ts';
import type { KubeRequest } from '../../../src/kube/transport/requests.ts';
import { electionLease, intercept, type TestOperator } from '../operator/operator-world.ts';
import { GATE, GRACE_MS, noticesAbout, PodLockWorld, STARTUP_GRACE_MS } from './pod-lock-world.ts';

let world: PodLockWorld;

beforeEach(() => {
  world = new PodLockWorld();
});

const isUngating = ({ method, path, query }: KubeRequest) =>
  method === 'PATCH' && path.includes('/pods/') && !query?.dryRun;

/** Holds back the operator's matching requests. The returned function delivers them. */
function holdBack({ requests }: TestOperator, matches: (request: KubeRequest) => boolean) {
  const { promise, resolve } = Promise.withResolvers<undefined>();
  intercept(requests, async (request, send) => {
    if (matches(request)) await promise;
    return send();
  });
  return async () => {
    resolve(undefined);
    await world.idle();
  };
}

/** Starts an operator whose watch of Pods never connects. It knows only the Pods that existed at its start. */
async function operateWithStalePods(): Promise<TestOperator> {
  const operator = world.operator({ podLocks: true });
  const openWatch = operator.requests.openWatch.bind(operator.requests);
  operator.requests.openWatch = (path, ...rest) =>
    path.endsWith('/pods') ? new Promise(() => undefined) : openWatch(path, ...rest);
  operator.lead();
  await world.idle();
  return operator;
}

describe('Pod locks when operators fail', () => {
  test('holders keep their locks without an operator, and the next operator continues', async () => {
    const operator = await world.operate();
    await world.holderAndNext();
    operator.stop();
    const lock = world.process('app', '').leasehold.lock('database');
    const timedOut = expect(lock.acquire({ timeout: '10m' })).rejects.toMatchObject({
      code: 'TIMEOUT',
    });
    await world.time.advance(601_000);
    await timedOut;
    await world.exit('holder');
    expect(world.ungated()).toEqual([]);
    await world.operate();
    expect(world.ungated()).toEqual(['next']);
  });

  test('an operator without Pod locks leaves holders and their sessions alone', async () => {
    const operator = await world.operate();
    await world.holderAndNext();
    operator.stop();
    world.leader();
    await world.exit('holder', 'Running');
    await world.time.advance(3_600_000);
    expect(world.entries()).toEqual(['holder', 'next']);
    expect(world.leases('session')).toHaveLength(2);
  });

  test('two operators queue each Pod once, and the unused sessions are collected', async () => {
    await world.operate();
    await world.operate();
    for (const name of ['a', 'b', 'c']) await world.gated(name);
    expect(world.entries()).toEqual(['a', 'b', 'c']);
    expect(world.ungated()).toEqual(['a']);
    await world.time.advance(700_000);
    expect(world.leases('session')).toHaveLength(3);
  });

  test('a Pod stays gated until its grant is recorded', async () => {
    const operator = await world.operate();
    await world.holderAndNext();
    const deliver = holdBack(operator, ({ method }) => method === 'PUT');
    await world.exit('holder');
    expect(world.ungated()).toEqual([]);
    await deliver();
    expect(world.ungated()).toEqual(['next']);
  });

  test('a late patch does not ungate a new Pod of the same name', async () => {
    const deliver = holdBack(await world.operate(), isUngating);
    await world.gated('web-0');
    await world.remove('web-0');
    await world.gated('other');
    await world.operate();
    await world.gated('web-0');
    await world.time.advance(STARTUP_GRACE_MS + 1_000);
    await deliver();
    expect(world.ungated()).toEqual(['other']);
  });

  test('writes whose responses are lost are not applied twice', async () => {
    const operator = await world.operate();
    let writes = 0;
    intercept(operator.requests, async (request, send) => {
      const outcome = await send();
      if (request.method === 'GET') return outcome;
      writes += 1;
      return writes % 3 === 0 ? noResponse(new Error('reset')) : outcome;
    });
    for (const name of ['a', 'b', 'c']) await world.gated(name);
    for (const [index, name] of ['a', 'b', 'c'].entries()) {
      await world.time.advance(30_000);
      expect(world.entries()).toEqual(['a', 'b', 'c'].slice(index));
      expect(world.ungated()).toEqual([name]);
      await world.start(name);
      await world.exit(name);
    }
  });

  test('an operator whose cache lacks a Pod does not take it for deleted', async () => {
    await operateWithStalePods();
    await world.operate();
    await world.holderAndNext();
    await world.time.advance(2 * STARTUP_GRACE_MS);
    expect(world.entries()).toEqual(['holder', 'next']);
  });

  test('an operator whose cache lacks a lock continues from the record that it has read', async () => {
    const stale = world.operator({ podLocks: true });
    const openWatch = stale.requests.openWatch.bind(stale.requests);
    stale.requests.openWatch = (path, ...rest) =>
      path.endsWith('/leases') ? new Promise(() => undefined) : openWatch(path, ...rest);
    const first = await world.operate();
    await world.holderAndNext();
    first.stop();
    await world.remove('holder');
    stale.lead();
    await world.time.advance(GRACE_MS + 1_000);
    expect(world.ungated()).toEqual(['next']);
  });

  test('an operator that still caches a deleted Pod backs off when another operator removes its entry', async () => {
    await world.operate();
    await world.holderAndNext();
    const stale = await operateWithStalePods();
    let writes = 0;
    intercept(stale.requests, (request, send) => {
      if (request.method === 'PUT') writes += 1;
      // Requests take no virtual time, so a hot loop would never end by itself.
      return writes > 20 ? new Promise(() => undefined) : send();
    });
    await world.remove('next');
    await world.time.advance(12_000);
    expect(writes).toBe(3);
  });

  test('a Pod that was deleted during a gap in the watch keeps its lock for the grace period', async () => {
    const operator = await world.operate();
    await world.gated('holder');
    await world.gated('next');
    operator.host.pause();
    operator.requests.close();
    await world.start('holder');
    await world.remove('holder');
    // The relist shows that the Pod is gone. Its last known state has no node.
    const { lockingPods } = operator.operator.cache;
    lockingPods.replace([world.podNamed('next')], undefined);
    operator.host.resume();
    await world.time.advance(GRACE_MS - 1_000);
    expect(world.ungated()).toEqual([]);
    await world.time.advance(2_000);
    expect(world.ungated()).toEqual(['next']);
  });

  test('a new operator waits for the grace period of a holder that was deleted meanwhile', async () => {
    const operator = await world.operate();
    await world.gated('holder', {}, { terminationGracePeriodSeconds: 120 });
    await world.gated('next');
    await world.start('holder');
    operator.stop();
    await world.remove('holder');
    await world.operate();
    await world.time.advance(419_000);
    expect(world.ungated()).toEqual([]);
    await world.time.advance(2_000);
    expect(world.ungated()).toEqual(['next']);
  });

  test("a Pod whose lock name belongs to another program's Lease stays gated, and the failure names it", async () => {
    const operator = await world.operate();
    await world.createLease(electionLease('database', 'somebody'));
    await world.gated('job');
    await world.time.advance(60_000);
    expect(world.ungated()).toEqual([]);
    expect(world.lease('database')?.spec?.holderIdentity).toBe('somebody');
    expect(world.leases('session')).toHaveLength(1);
    expect(operator.reports).toContainEqual(
      expect.objectContaining({
        type: 'failed',
        pod: expect.objectContaining({ name: 'job' }) as unknown,
      }),
    );
  });
});

describe('a Pod lock in another namespace', () => {
  const elsewhere = { 'lock-namespace': 'backups' };

  beforeEach(async () => {
    const body = { metadata: { name: 'backups' } };
    await world.request({ method: 'POST', path: '/api/v1/namespaces', body });
  });

  test("is granted only once the Pod's ServiceAccount may write Leases there", async () => {
    const operator = await world.operate();
    let allowed = false;
    intercept(operator.requests, (request, send) =>
      request.path.endsWith('/subjectaccessreviews')
        ? Promise.resolve({
            kind: 'done',
            body: { status: { allowed } } as never,
            serverTime: undefined,
          })
        : send(),
    );
    await world.gated('job', elsewhere);
    await world.time.advance(3_000);
    expect(world.ungated()).toEqual([]);
    expect(noticesAbout(operator, 'job')).toEqual([
      expect.stringMatching(/^LockForbidden: .*ServiceAccount default may not/),
    ]);
    allowed = true;
    await world.time.advance(60_000);
    expect(world.ungated()).toEqual(['job']);
    expect(world.leases('lock').map(({ metadata }) => metadata.namespace)).toEqual(['backups']);
  });

  test('does not block other Pods if the operator may not review access', async () => {
    const operator = await world.operate();
    const forbidden = {
      status: 403,
      reason: 'Forbidden',
      message: '',
      causes: [],
      retryAfter: undefined,
    };
    intercept(operator.requests, (request, send) =>
      request.path.endsWith('/subjectaccessreviews')
        ? Promise.resolve({ kind: 'refused', ...forbidden })
        : send(),
    );
    await world.gated('job', elsewhere);
    const metadata = { name: 'local', labels: { 'leasehold.dev/lock': 'database' } };
    const spec = { schedulingGates: [GATE], containers: [{ name: 'main', image: 'x' }] };
    const path = '/api/v1/namespaces/backups/pods';
    await world.request({ method: 'POST', path, body: { metadata, spec } });
    await world.time.advance(3_000);
    expect(world.ungated()).toEqual(['local']);
    expect(noticesAbout(operator, 'job')).toEqual([expect.stringMatching(/SubjectAccessReviews/)]);
  });

  test('is explained if the operator does not watch that namespace', async () => {
    const operator = await world.operate(['default']);
    await world.gated('job', elsewhere);
    await world.time.advance(3_000);
    expect(noticesAbout(operator, 'job')).toEqual([expect.stringMatching(/does not watch/)]);
  });

  test('does not ungate a Pod that has not requested that namespace', async () => {
    await world.operate();
    await world.holderAndNext();
    const { uid } = world.podNamed('next');
    const entry = `v=1 session=s uid=u ttl=15 mode=exclusive pod=${uid} name=default/next`;
    const metadata = {
      name: 'database',
      labels: { 'leasehold.dev/role': 'lock' },
      annotations: { 'holder.leasehold.dev/a-1': entry },
    };
    const path = '/apis/coordination.k8s.io/v1/namespaces/backups/leases';
    await world.request({ method: 'POST', path, body: { metadata } });
    await world.time.advance(5_000);
    expect(world.ungated()).toEqual(['holder']);
  });
});
