import { beforeEach, describe, expect, it } from 'vitest';
import { DELETION_COST } from '../../../src/protocol/observed-pod.ts';
import { microTime } from '../../../src/protocol/lease.ts';
import type { Report } from '../../../src/operator/events/report.ts';
import { done, unknown } from '../sim/world/responses.ts';
import {
  OperatorWorld,
  failures,
  electionLease,
  type TestOperator,
  intercept,
} from './operator-world.ts';

const SOON_MS = 1_000;
const ENABLED = { metadata: { labels: { 'leasehold.dev/leader-label': 'enabled' } } };
const LEADER = 'leasehold.dev/leader';

let world: OperatorWorld;
/** The endpoints of each Service. They are faked because the embedded API server has no EndpointSlices. */
let endpoints: Map<string, { uid: string; ready: boolean; serving?: boolean }[]>;

beforeEach(() => {
  world = new OperatorWorld();
  endpoints = new Map();
});

function operator(): TestOperator {
  const one = world.operator({ leaderLabel: true });
  intercept(one.requests, async (request, send) => {
    if (!request.path.endsWith('/endpointslices')) return send();
    const service = request.query?.labelSelector?.split('=')[1] ?? '';
    const pods = endpoints.get(service) ?? [];
    const slice = {
      metadata: {},
      endpoints: pods.map(({ uid, ...conditions }) => ({ conditions, targetRef: { uid } })),
    };
    const body = { metadata: { resourceVersion: '1' }, items: [slice] };
    return done(body as never, 0);
  });
  return one;
}

function leading(): TestOperator {
  const one = operator();
  one.lead();
  return one;
}

/** Creates a Pod that leads the election `web`, and a standby candidate. */
async function leaderAndStandby() {
  const [leader, standby] = [await world.pod('web-0'), await world.pod('web-1')];
  await world.time.settled(leader.leasehold.election('web').acquire());
  await world.patchLease('web', ENABLED);
  void standby.leasehold
    .election('web')
    .acquire()
    .catch(() => undefined);
  await world.time.advance(SOON_MS);
  return { leader, standby };
}

/** Makes the leader resign while the leader Service still routes traffic to the leader's Pod. */
async function resigned(conditions: { ready: boolean; serving?: boolean } = { ready: true }) {
  const pods = await leaderAndStandby();
  await world.createService('leader', { app: 'web', [LEADER]: 'web' });
  endpoints.set('leader', [{ uid: pods.leader.uid, ...conditions }]);
  await pods.leader.leasehold.election('web').resign();
  return pods;
}

/** Advances time by `duration` milliseconds and returns the leader labels. */
async function labelsAfter(duration: number): Promise<Record<string, string>> {
  await world.time.advance(duration);
  return world.leaderLabels();
}

const changes = (reports: readonly Report[]): string[] =>
  reports
    .filter((report) => report.type === 'leader-label')
    .map(({ change, pod, election }) => `${change} ${election} ${pod}`);

describe('the leader label', () => {
  it("is set on the leader's Pod with a pod-deletion-cost, and both move when the leader changes", async () => {
    const { reports } = leading();
    const { leader, standby } = await leaderAndStandby();
    expect(world.leaderLabels()).toEqual({ 'web-0': 'web' });
    // The deletion cost makes a rolling update replace the leader's Pod last.
    expect(world.deletionCosts()).toEqual({ 'web-0': '1000' });
    await leader.leasehold.election('web').resign();
    expect(await labelsAfter(SOON_MS)).toEqual({ 'web-1': 'web' });
    expect(world.deletionCosts()).toEqual({ 'web-1': '1000' });
    expect(changes(reports)).toEqual(['set web web-0', 'set web web-1', 'removed web web-0']);
    await world.time.advance(120_000);
    expect(changes(reports)).toHaveLength(3);
    expect(failures(reports)).toEqual([]);
    await standby.leasehold.election('web').resign();
    await world.time.advance(10_000);
    expect(world.deletionCosts()).toEqual({});
  });

  it('is set and removed without changing a pod-deletion-cost that another client has set', async () => {
    leading();
    const leader = await world.pod('web-0');
    await world.editPod('web-0', { annotations: { [DELETION_COST]: '1000' } });
    await world.time.settled(leader.leasehold.election('web', { leaderLabel: true }).acquire());
    expect(await labelsAfter(SOON_MS)).toEqual({ 'web-0': 'web' });
    await leader.leasehold.election('web').resign();
    expect(await labelsAfter(10_000)).toEqual({});
    expect(world.deletionCosts()).toEqual({ 'web-0': '1000' });
  });

  it('is enabled by the election option leaderLabel, even if the Lease already exists', async () => {
    leading();
    const [first, second] = [await world.pod('web-0'), await world.pod('web-1')];
    const options = { leaderLabel: true };
    await world.time.settled(first.leasehold.election('web', options).acquire());
    expect(await labelsAfter(SOON_MS)).toEqual({ 'web-0': 'web' });
    await world.patchLease('web', { metadata: { labels: { 'leasehold.dev/leader-label': null } } });
    await first.leasehold.election('web').resign();
    await world.time.settled(second.leasehold.election('web', options).acquire());
    expect(await labelsAfter(SOON_MS)).toEqual({ 'web-1': 'web' });
  });

  it('stays on the former leader until the new leader is a ready endpoint', async () => {
    const { reports } = leading();
    await world.createService('all', { app: 'web' });
    const { leader, standby } = await resigned();
    expect(await labelsAfter(5_000)).toEqual({ 'web-0': 'web', 'web-1': 'web' });
    endpoints.set('leader', [
      { uid: leader.uid, ready: true },
      { uid: standby.uid, ready: false },
    ]);
    expect(await labelsAfter(5_000)).toEqual({ 'web-0': 'web', 'web-1': 'web' });
    endpoints.set('leader', [
      { uid: leader.uid, ready: true },
      { uid: standby.uid, ready: true },
    ]);
    expect(await labelsAfter(2_000)).toEqual({ 'web-1': 'web' });
    expect(failures(reports)).toEqual([]);
  });

  it('stays on a terminating former leader while that Pod is the only serving endpoint', async () => {
    leading();
    const leaving = { ready: false, serving: true };
    const { leader, standby } = await resigned(leaving);
    expect(await labelsAfter(5_000)).toEqual({ 'web-0': 'web', 'web-1': 'web' });
    endpoints.set('leader', [
      { uid: leader.uid, ...leaving },
      { uid: standby.uid, ready: true },
    ]);
    expect(await labelsAfter(2_000)).toEqual({ 'web-1': 'web' });
  });

  it('is removed from the former leader after 30 s, even if the new leader is not ready', async () => {
    leading();
    await resigned();
    expect(await labelsAfter(29_000)).toEqual({ 'web-0': 'web', 'web-1': 'web' });
    expect(await labelsAfter(4_000)).toEqual({ 'web-1': 'web' });
  });

  it('is removed at once from a former leader that no Service routes to', async () => {
    leading();
    await resigned({ ready: false });
    expect(await labelsAfter(SOON_MS)).toEqual({ 'web-1': 'web' });
  });

  it('is removed when the leader stops renewing, and restored when it renews again', async () => {
    const { reports } = leading();
    const leader = await world.pod('web-0');
    await world.createLease(electionLease('web', 'web-0_1f9a3c21', ENABLED.metadata.labels));
    expect(await labelsAfter(SOON_MS)).toEqual({ 'web-0': 'web' });
    expect(await labelsAfter(13_000)).toEqual({ 'web-0': 'web' });
    expect(await labelsAfter(8_000)).toEqual({});
    const renewTime = microTime(leader.host.wall());
    await world.patchLease('web', { spec: { renewTime } });
    expect(await labelsAfter(SOON_MS)).toEqual({ 'web-0': 'web' });
    expect(failures(reports)).toEqual([]);
  });

  it('is kept while the operator is partitioned from the API server', async () => {
    const { host, requests } = leading();
    await leaderAndStandby();
    host.cut = true;
    requests.breakWatches();
    await world.time.advance(60_000);
    host.cut = false;
    expect(await labelsAfter(60_000)).toEqual({ 'web-0': 'web' });
  });

  it('is removed from the Pod when the opt-in label is removed from the election Lease', async () => {
    leading();
    await leaderAndStandby();
    await world.patchLease('web', { metadata: { labels: { 'leasehold.dev/leader-label': null } } });
    expect(await labelsAfter(SOON_MS)).toEqual({});
  });

  it("is removed from other Pods and restored on the leader's Pod after manual edits", async () => {
    const { reports } = leading();
    const { leader, standby } = await leaderAndStandby();
    await world.editPod(standby.name, { labels: { [LEADER]: 'web' } });
    await world.editPod(leader.name, { labels: { [LEADER]: 'planted' } });
    expect(await labelsAfter(SOON_MS)).toEqual({ 'web-0': 'web' });
    await world.editPod(leader.name, { labels: { [LEADER]: null } });
    expect(await labelsAfter(SOON_MS)).toEqual({ 'web-0': 'web' });
    expect(failures(reports)).toEqual([]);
  });

  it('is written despite a conflict and a lost response', async () => {
    const { reports, lead, requests } = operator();
    let patches = 0;
    intercept(requests, async (request, send) => {
      if (request.method !== 'PATCH') return send();
      patches += 1;
      if (patches === 1) await world.editPod('web-0', { labels: { meanwhile: 'changed' } });
      const outcome = await send();
      return patches === 2 ? unknown('the answer was lost') : outcome;
    });
    lead();
    await leaderAndStandby();
    expect(await labelsAfter(5_000)).toEqual({ 'web-0': 'web' });
    expect(patches).toBe(2);
    expect(failures(reports)).toHaveLength(1);
  });

  it('is patched with backoff after conflicts while the Pod watch is down', async () => {
    const { requests } = leading();
    const { leader } = await leaderAndStandby();
    const open = requests.openWatch.bind(requests);
    const heard = Promise.withResolvers<undefined>();
    requests.openWatch = async (path, ...rest) => {
      if (path === '/api/v1/pods') await heard.promise;
      return open(path, ...rest);
    };
    requests.breakWatches();
    let patches = 0;
    intercept(requests, (request, send) => {
      if (request.method === 'PATCH') patches += 1;
      return send();
    });
    await world.editPod('web-1', { labels: { meanwhile: 'changed' } });
    await leader.leasehold.election('web').resign();
    await world.time.advance(60_000);
    expect(patches).toBeLessThan(60);
    heard.resolve(undefined);
    expect(await labelsAfter(SOON_MS)).toEqual({ 'web-1': 'web' });
  });

  it('is not managed if the operator runs without --leader-label, or if the election has not opted in', async () => {
    const without = world.leader();
    await leaderAndStandby();
    expect(world.leaderLabels()).toEqual({});
    without.stop();
    const { reports, lead } = operator();
    await world.editPod('web-1', { labels: { [LEADER]: 'other' } });
    lead();
    expect(await labelsAfter(SOON_MS)).toEqual({ 'web-0': 'web', 'web-1': 'other' });
    expect(changes(reports)).toEqual(['set web web-0']);
  });
});

describe('a second operator replica', () => {
  it('finishes moving the leader label if the first replica stopped halfway', async () => {
    const first = leading();
    const { standby } = await resigned();
    await world.time.advance(2_000);
    first.stop();
    expect(world.leaderLabels()).toEqual({ 'web-0': 'web', 'web-1': 'web' });
    const second = leading();
    expect(await labelsAfter(2_000)).toEqual({ 'web-0': 'web', 'web-1': 'web' });
    endpoints.set('leader', [{ uid: standby.uid, ready: true }]);
    expect(await labelsAfter(2_000)).toEqual({ 'web-1': 'web' });
    expect(changes(second.reports)).toEqual(['removed web web-0']);
  });

  it('removes the leader label of an election that opted out while no replica was active', async () => {
    const first = leading();
    await leaderAndStandby();
    first.stop();
    await world.patchLease('web', { metadata: { labels: { 'leasehold.dev/leader-label': null } } });
    leading();
    expect(await labelsAfter(SOON_MS)).toEqual({});
  });

  it('keeps the labels correct while both replicas are active', async () => {
    const operators = [leading(), leading()];
    const { leader, standby } = await leaderAndStandby();
    for (const [from, to] of [
      [leader, standby],
      [standby, leader],
      [leader, standby],
    ] as const) {
      await from.leasehold.election('web').resign();
      const again = from.leasehold.election('web').acquire();
      again.catch(() => undefined);
      expect(await labelsAfter(5_000)).toEqual({ [to.name]: 'web' });
    }
    expect(operators.flatMap(({ reports }) => failures(reports))).toEqual([]);
  });
});
