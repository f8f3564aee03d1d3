import { beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { changeLine } from '../../../src/admin/commands/watch/change-line.ts';
import { unlistedPodsText } from '../../../src/admin/output/pod-lines.ts';
import { listSnapshot } from '../../../src/inspect/list.ts';
import { LiveView } from '../../../src/inspect/live-view.ts';
import type { Requests } from '../../../src/kube/transport/requests.ts';
import { recordIn } from '../../../src/protocol/record.ts';
import { refused } from '../sim/world/responses.ts';
import { intercept, type TestPod } from '../operator/operator-world.ts';
import { GATE, PodLockWorld } from './pod-lock-world.ts';

let world: PodLockWorld;
let app: TestPod;

beforeEach(async () => {
  world = new PodLockWorld();
  await world.operate();
  app = world.process('app', '');
});

async function createJobs(count: number): Promise<string[]> {
  const names = Array.from({ length: count }, (_, index) => `job-${index}`);
  for (const name of names) await world.gated(name);
  return names;
}

/** The requests of a user who may not list or watch Pods at these paths. */
function denying(paths: Pick<RegExp, 'test'>, status = 403): Requests {
  const { requests } = app;
  const denial = Promise.resolve(refused(status, '', 'no Pods'));
  return {
    request: (request) => (paths.test(request.path) ? denial : requests.request(request)),
    openWatch: (path, ...rest) => (paths.test(path) ? denial : requests.openWatch(path, ...rest)),
    close: () => undefined,
  };
}

describe('a process that shares a lock with Pods', () => {
  test('finds the lock taken at once if the session of the holding Pod is missing', async () => {
    await world.holderAndNext();
    await world.deleteLease(recordIn(world.lease('database'))?.holders[0]?.session ?? '');
    const began = app.host.now();
    expect(await world.time.settled(app.leasehold.lock('database').tryAcquire())).toBeUndefined();
    expect(app.host.now() - began).toBeLessThan(1_000);
    expect(world.entries()).toEqual(['holder', 'next']);
  });

  test('names the Pod in a timeout, and in a disagreement about permits', async () => {
    await world.holderAndNext();
    const { leasehold } = app;
    const waiting = leasehold.lock('database').acquire({ timeout: '1m' });
    await expect(world.time.settled(waiting)).rejects.toThrow('held by Pod default/holder for');
    const permit = leasehold.semaphore('database', { permits: 2 }).tryAcquire();
    await expect(world.time.settled(permit)).rejects.toThrow('a lock in Pod default/holder');
  });

  test('sees all waiting Pods and the token of the holder in status()', async () => {
    const [holder = '', ...waiting] = await createJobs(12);
    const status = await world.time.settled(app.leasehold.lock('database').status());
    const { fence } = world.podNamed(holder);
    expect(status.holders).toMatchObject([
      { pod: holder, fence, remainingSeconds: null, podLock: { until: 'end' } },
    ]);
    expect(status.waiting).toBe(11);
    expect(status.queue.map(({ podLock }) => podLock?.name)).toEqual(waiting);
  });

  test('sees in status() which container ends the hold of a Pod', async () => {
    await world.holderAndNext({ until: 'exited:main' }, { restartPolicy: 'Never' });
    const { holders } = await world.time.settled(app.leasehold.lock('database').status());
    expect(holders).toMatchObject([{ podLock: { until: 'end', untilExited: 'main' } }]);
  });

  test('status() lists no Pods for a lock without Pods, and reports the token of a process', async () => {
    const lock = app.leasehold.lock('database');
    const first = await world.time.settled(
      world.process('first', '').leasehold.lock('database').acquire(),
    );
    const waiting = lock.acquire();
    await world.idle();
    await world.time.settled(first.release());
    const { fence } = await world.time.settled(waiting);
    const paths: string[] = [];
    intercept(app.requests, (request, send) => {
      paths.push(request.path);
      return send();
    });
    const { holders } = await world.time.settled(lock.status());
    expect(holders).toMatchObject([{ fence: String(fence) }]);
    expect(paths.filter((path) => path.endsWith('/pods'))).toEqual([]);
  });
});

describe.for([
  ['all', /^$/, 11],
  ['some', /^\/api\/v1\/pods$/, 10],
  ['none', /\/pods$/, 8],
] as const)('a user who may list the Pods of %s namespaces', ([listed, denied, waiting]) => {
  test(`sees ${waiting} of 11 waiters in a snapshot and in the live view`, async () => {
    await createJobs(10);
    await world.request({
      method: 'POST',
      path: '/api/v1/namespaces',
      body: { metadata: { name: 'team' } },
    });
    const view = await watch(denying(denied), []);
    await world.gated('late');
    await world.request({
      method: 'POST',
      path: '/api/v1/namespaces/team/pods',
      body: {
        metadata: {
          name: 'guest',
          labels: { 'leasehold.dev/lock': 'database' },
          annotations: { 'leasehold.dev/lock-namespace': 'default' },
        },
        spec: { schedulingGates: [GATE], containers: [{ name: 'main', image: 'x' }] },
      },
    });
    await world.idle();
    const listing = listSnapshot(denying(denied), app.host, { namespace: 'default' });
    for (const snapshot of [(await world.time.settled(listing)).snapshot, view.snapshot()]) {
      const facts = snapshot.lockNamed('default', 'database');
      const lock = facts && snapshot.view(facts);
      expect(lock?.pods?.listed).toBe(listed);
      expect(lock?.waiting ?? lock?.queue.length).toBe(waiting);
    }
  });
});

/** Starts a live view that appends its changes to `lines`, without their times. */
async function watch(requests: Requests, lines: string[]): Promise<LiveView> {
  const ignore = (): void => undefined;
  const view = new LiveView(
    { requests, clock: app.host, random: () => 0.5 },
    { namespace: 'default' },
    {
      changed: (change) =>
        lines.push(changeLine(change, { namespaces: false }).split(/ +/).slice(1).join(' ')),
      listed: ignore,
      podWatchFailed: (failure) => lines.push(failure ?? 'recovered'),
      stale: ignore,
      resumed: ignore,
    },
  );
  const stop = new AbortController();
  const running = view.run(stop.signal);
  onTestFinished(async () => {
    stop.abort();
    await world.time.settled(running);
  });
  await world.time.advance(2_000);
  return view;
}

test('watch reports Pods by name, also beyond the queue, and is silent about their sessions', async () => {
  await createJobs(9);
  const lines: string[] = [];
  await watch(app.requests, lines);
  await world.gated('patient', { 'at-most': '10m' });
  await world.gated('impatient');
  await world.time.advance(3_000);
  await world.remove('impatient');
  await world.time.advance(3_000);
  await world.start('job-0');
  await world.exit('job-0');
  await world.time.advance(120_000);
  expect(lines).toMatchInlineSnapshot(`
    [
      "waiting database Pod patient, place 9",
      "waiting database Pod impatient, place 10",
      "gave-up database Pod impatient, after 4.0s",
      "released database Pod job-0, for 8.0s",
      "granted database Pod job-0 -> Pod job-1, after 8.0s, until it ends",
      "waiting database Pod patient, place 8",
    ]
  `);
});

test.each([
  [403, 'need the verb list'],
  [429, 'cannot list Pods: the API server refused (429'],
])('a list of Pods that fails with %i is explained by "%s"', async (status, text) => {
  await world.holderAndNext();
  const listing = listSnapshot(denying(/pods$/, status), app.host, { namespace: 'default' });
  const { snapshot } = await world.time.settled(listing);
  const facts = snapshot.lockNamed('default', 'database');
  expect(facts && unlistedPodsText(snapshot.view(facts))).toContain(text);
});

test('a failing watch of Pods is reported once, and its stale Pods are not shown', async () => {
  await world.holderAndNext();
  let isFailing = false;
  const lines: string[] = [];
  const view = await watch(
    denying({ test: (path) => isFailing && path.endsWith('/pods') }, 429),
    lines,
  );
  isFailing = true;
  await world.time.advance(300_000);
  expect(view.snapshot().podLocks.listed).toBe('none');
  isFailing = false;
  await world.time.advance(60_000);
  expect(view.snapshot().podLocks.listed).toBe('all');
  expect(lines).toEqual([expect.stringContaining('cannot watch Pods'), 'recovered']);
});
