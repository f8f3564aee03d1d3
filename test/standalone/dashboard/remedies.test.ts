import { beforeEach, describe, expect, it } from 'vitest';
import type { Problem, Repair } from '../../../src/dashboard/shared/messages.ts';
import type { PodLockProblemKind } from '../../../src/diagnosis/pod-locks/kinds.ts';
import type { LeaseProblem } from '../../../src/inspect/diagnosis.ts';
import { serve } from '../../../src/lock-server/server/serve.ts';
import {
  PERMITS_ANNOTATION,
  ROLE_LABEL,
  STATE_ANNOTATION,
  VOID_ANNOTATION,
} from '../../../src/protocol/lease.ts';
import { HOLDER_PREFIX, parseRecord, QUEUE_PREFIX } from '../../../src/protocol/record.ts';
import { PLAN_ANNOTATION } from '../../../src/protocol/schedule.ts';
import { must } from '../support/world/helpers.ts';
import { LEASES, POD_SPEC, PODS, Scene, type App } from './scene.ts';

/** In seconds. So long that no problem of a holder ends by itself while its remedy is carried out. */
const LONG_TTL = 600;

let scene: Scene;

beforeEach(() => {
  scene = new Scene();
});

/** `before` and `after` are the parts of the remedy that the page leaves to a person. */
interface Steps {
  readonly before?: () => unknown;
  readonly button?: Repair;
  readonly after?: () => unknown;
  /** Shows that the work goes on. */
  readonly works?: () => unknown;
  /** Set if nothing in the Leases can prove a recovery, so that the problem just leaves the list. */
  readonly isUnproven?: true;
}

/** Brings a problem about, and returns its remedy. */
type Case = () => Promise<Steps>;

/** Starts a call. The result says whether it has succeeded. */
async function start(call: Promise<unknown>): Promise<() => boolean> {
  let isDone = false;
  call.then(
    () => (isDone = true),
    () => undefined,
  );
  await scene.advance('2s');
  return () => isDone;
}

const wait = (name = 'b', ttl?: number) =>
  start(scene.app(name, ttl).leasehold.lock('x').acquire());
const holderId = (): string => must(parseRecord(scene.lease('x')).holders[0]).id;
const revokeByHand = (app: App) =>
  scene.kubectl('PATCH', `${LEASES}/${app.session()}`, { spec: { holderIdentity: '' } });

async function hold(options = {}) {
  const app = scene.app('a', LONG_TTL);
  const held = await scene.time.settled(app.leasehold.lock('x', options).acquire());
  return { ...app, held };
}

function deadHolder(button: Repair, arrange: (holder: App) => unknown, options = {}): Case {
  return async () => {
    const holder = await hold(options);
    holder.crash();
    await arrange(holder);
    return { button, works: await wait() };
  };
}

/** Starts a process with the job `x`. Its next tick is at least ten minutes away. */
function runJob(name: string, work: () => unknown = () => undefined) {
  const app = scene.app(name);
  const job = app.leasehold.job('x', { every: '30m', atMost: '1m' });
  job.run(work).catch(() => undefined);
  return { ...app, job };
}

async function runsNextTick(): Promise<boolean> {
  const job = scene.app('observer').leasehold.job('x', { every: '30m', atMost: '1m' });
  const before = await scene.time.settled(job.status());
  await scene.advance('30m');
  return (await scene.time.settled(job.status())).lastRuns[0]?.tick !== before.lastRuns[0]?.tick;
}

async function lockServers(...names: string[]): Promise<App[]> {
  const apps = names.map((name) => scene.app(name, 60));
  for (const { leasehold } of apps)
    void serve(leasehold, 'x', { signal: new AbortController().signal });
  await scene.advance('70s');
  return apps;
}

async function servesLocks(): Promise<boolean> {
  const lock = scene.app('client').leasehold.server('x').lock('order');
  return (await scene.time.settled(lock.acquire())).valid;
}

/** A new kind of problem does not compile without a case. The dashboard never lists the harmless `not-deleted`. */
const LEASE_CASES: Record<Exclude<LeaseProblem['kind'], 'not-deleted'>, Case> = {
  async deadlock() {
    const [a, b] = [(await hold()).leasehold, scene.app('b').leasehold];
    await start(b.lock('y').acquire());
    const waits = [await start(b.lock('x').acquire()), await start(a.lock('y').acquire())];
    await scene.advance('1m');
    return { button: 'delete-pod', works: () => waits.some((isDone) => isDone()) };
  },
  'session-silent': deadHolder('revoke', () => scene.advance('6m')),
  'session-overdue': deadHolder('revoke', () => scene.advance('20m')),
  async 'session-restarted'() {
    const holder = await hold();
    const works = await wait();
    const startedAt = new Date(scene.serverClock.wall() - 60_000).toISOString();
    await scene.advance('40s');
    holder.crash();
    await scene.advance('10s');
    const finishedAt = new Date(scene.serverClock.wall()).toISOString();
    const lastState = { terminated: { exitCode: 1, reason: 'Error', startedAt, finishedAt } };
    const state = { running: { startedAt: finishedAt } };
    const containerStatuses = [{ name: 'main', restartCount: 1, lastState, state }];
    scene.setPodStatus('a', { phase: 'Running', containerStatuses });
    return { button: 'revoke', works };
  },
  'session-revoked': deadHolder('take', revokeByHand, { lockDelay: '10m' }),
  'session-missing': deadHolder('take', (app) =>
    scene.kubectl('DELETE', `${LEASES}/${app.session()}`),
  ),
  async 'session-abandoned'() {
    const holder = await hold();
    const waiter = scene.app('b');
    await start(waiter.leasehold.lock('x').acquire());
    await scene.advance('6m');
    // A working waiter would remove the entry at once.
    waiter.host.pause();
    holder.crash();
    scene.annotate(holder.session(), { [VOID_ANNOTATION]: holderId() });
    return { button: 'take', after: () => waiter.host.resume() };
  },
  async 'holder-unreadable'() {
    const holder = await hold();
    scene.annotate('x', { [HOLDER_PREFIX + holderId()]: '?' });
    holder.crash();
    await scene.advance('11m');
    return { button: 'take', works: async () => (await wait())() };
  },
  async 'holder-edited'() {
    const { held } = await hold();
    held.releaseRequested.addEventListener('abort', () => void held.release());
    const works = await wait();
    scene.kubectl('PATCH', `${LEASES}/x`, { spec: { holderIdentity: 'old-replica' } });
    return { button: 'ask', works };
  },
  async 'holder-newer'() {
    const holder = await hold();
    const key = HOLDER_PREFIX + holderId();
    const works = await wait();
    holder.crash();
    const entry = must(scene.lease('x').metadata.annotations?.[key]);
    scene.annotate('x', { [key]: entry.replace('v=1', 'v=2') });
    await scene.advance('6m');
    // The version that has written the entry removes it.
    return { after: () => scene.annotate('x', { [key]: null }), works };
  },
  async 'waiter-unreadable'() {
    await hold();
    const key = `${QUEUE_PREFIX}ff-1`;
    scene.annotate('x', { [key]: '?' });
    return { after: () => scene.annotate('x', { [key]: null }) };
  },
  async 'waiter-ended'() {
    const read = (name: string) => scene.app(name).leasehold.readWriteLock('x').read.acquire();
    await start(read('a'));
    const writer = scene.app('b', LONG_TTL);
    await start(writer.leasehold.readWriteLock('x').write.acquire());
    writer.crash();
    await scene.advance('11m');
    return { button: 'revoke', works: await start(read('c')) };
  },
  async 'lock-paused'() {
    const { held } = await hold();
    const works = await wait();
    scene.annotate('x', { [PERMITS_ANNOTATION]: 'limit=0 stated=1' });
    await start(held.release());
    await scene.advance('1m');
    return { button: 'resume', works };
  },
  async 'lock-terminating'() {
    const { held } = await hold();
    const setFinalizers = (finalizers: string[]) =>
      scene.kubectl('PATCH', `${LEASES}/x`, { metadata: { finalizers } });
    setFinalizers(['example.com/keep']);
    await start(held.release());
    scene.kubectl('DELETE', `${LEASES}/x`);
    return { after: () => setFinalizers([]), works: async () => (await wait())() };
  },
  async 'too-few-permits'() {
    const acquire = (name: string, permits: number) =>
      scene.app(name).leasehold.semaphore('x', { permits: 4 }).acquire({ permits });
    await start(acquire('a', 1));
    scene.annotate('x', { [PERMITS_ANNOTATION]: 'limit=2 stated=4' });
    const works = await start(acquire('b', 3));
    await scene.advance('1m');
    return { button: 'resize', works };
  },
  async 'lower-limit'() {
    await start(scene.app('a').leasehold.semaphore('x', { permits: 1 }).acquire());
    const works = await start(scene.app('b').leasehold.semaphore('x', { permits: 4 }).acquire());
    await scene.advance('6m');
    return { button: 'resize', works };
  },
  async 'held-long'() {
    await hold();
    const works = await wait();
    await scene.advance('6m');
    return { button: 'delete-pod', works };
  },
  async reserved() {
    await start(scene.reserve('x', 'alice'));
    const works = await start(scene.reserve('x', 'pipeline-42'));
    await scene.advance('5m');
    return { button: 'unreserve', works };
  },
  async 'left-behind'() {
    const holder = await hold();
    holder.crash();
    scene.kubectl('PATCH', `${LEASES}/x`, {
      metadata: { annotations: { [HOLDER_PREFIX + holderId()]: null } },
      spec: { holderIdentity: '' },
    });
    await scene.advance('1m');
    // An application that may delete Leases uses the lock.
    const lock = scene.app('b').leasehold.lock('x');
    return { after: () => start(lock.run(() => undefined)) };
  },
  async unexplained() {
    const holder = await hold();
    const waiter = scene.app('b', LONG_TTL);
    await start(waiter.leasehold.lock('x').acquire());
    waiter.crash();
    holder.crash();
    scene.kubectl('PATCH', `${LEASES}/x`, {
      metadata: { annotations: { [HOLDER_PREFIX + holderId()]: null } },
      spec: { holderIdentity: '' },
    });
    await scene.advance('1m');
    const works = async () => {
      const isHeld = await wait('replacement');
      await scene.advance('11m');
      return isHeld();
    };
    return { button: 'delete-pod', works, isUnproven: true };
  },
  async 'not-renewed'() {
    (await hold()).crash();
    await scene.advance('11m');
    return { button: 'revoke', works: async () => (await wait())() };
  },
  async 'no-leader'() {
    const leader = scene.app('a');
    await start(leader.leasehold.election('x').acquire());
    leader.crash();
    await scene.advance('1m');
    const election = scene.app('b').leasehold.election('x');
    // The page then reports the takeover, because the former leader may still act.
    return { after: () => scene.time.settled(election.acquire()), isUnproven: true };
  },
  async 'taken-over'() {
    const leader = scene.app('a');
    await start(leader.leasehold.election('x').acquire());
    const works = await start(scene.app('b').leasehold.election('x').acquire());
    leader.host.pause();
    await scene.advance('1m');
    return { before: leader.crash, after: () => scene.advance('10m'), works, isUnproven: true };
  },
  async late() {
    const runner = runJob('a');
    await scene.advance('1m');
    runner.crash();
    await scene.advance('20m');
    return { before: () => runJob('b'), after: runsNextTick };
  },
  async paused() {
    const { job } = runJob('a');
    await scene.advance('1m');
    await start(job.pause());
    await scene.advance('20m');
    return { button: 'resume', works: runsNextTick };
  },
  async failing() {
    let isBroken = true;
    runJob('a', () => (isBroken ? Promise.reject(new Error('no paper')) : undefined));
    await scene.advance('20m');
    return { before: () => (isBroken = false), button: 'trigger', works: () => !isBroken };
  },
  async ahead() {
    scene.serverClock.skew = 8 * 3_600_000;
    runJob('a');
    await scene.advance('20m');
    scene.serverClock.skew = 0;
    await scene.advance('30m');
    return { button: 'rewind', works: runsNextTick };
  },
  async 'job-unreadable'() {
    const runner = runJob('a');
    await scene.advance('1m');
    runner.crash();
    const plan = must(scene.lease('x').metadata.annotations?.[PLAN_ANNOTATION]);
    scene.annotate('x', { [PLAN_ANNOTATION]: '?' });
    return { after: () => scene.annotate('x', { [PLAN_ANNOTATION]: plan }) };
  },
  async 'no-server'() {
    for (const { leasehold } of await lockServers('a', 'b')) await start(leasehold.close());
    await scene.advance('10s');
    return { after: () => lockServers('c', 'd').then(() => undefined), works: servesLocks };
  },
  async 'partitions-unserved'() {
    const [dead, ...others] = await lockServers('a', 'b', 'c');
    for (const { host } of others) host.pause();
    must(dead).crash();
    revokeByHand(must(dead));
    const after = async () => {
      for (const { host } of others) host.resume();
      await scene.advance('20s');
    };
    return { after, works: servesLocks };
  },
  async 'single-server'() {
    await lockServers('a');
    return { after: () => lockServers('b'), works: servesLocks };
  },
  async 'barrier-broken'() {
    const barrier = scene.app('a').leasehold.barrier('x', { parties: 2 });
    await start(barrier.arrive({ timeout: '1s' }));
    return { after: () => start(barrier.reset()) };
  },
  async 'state-unreadable'() {
    const counter = scene.app('a').leasehold.counter('x');
    await start(counter.add(1));
    const state = must(scene.lease('x').metadata.annotations?.[STATE_ANNOTATION]);
    scene.annotate('x', { [STATE_ANNOTATION]: `${state}\n` });
    return {
      after: () => scene.annotate('x', { [STATE_ANNOTATION]: state }),
      works: async () => (await scene.time.settled(counter.add(1))) === 2,
    };
  },
  async 'label-lost'() {
    const counter = scene.app('a').leasehold.counter('x');
    await start(counter.add(1));
    const label = (role: string | null) =>
      scene.kubectl('PATCH', `${LEASES}/x`, { metadata: { labels: { [ROLE_LABEL]: role } } });
    label(null);
    return {
      after: () => label('state'),
      works: async () => (await scene.time.settled(counter.add(1))) === 2,
    };
  },
  async 'state-locked'() {
    const name = 'lock-tfstate-default-network';
    const info = JSON.stringify({ Created: new Date(scene.serverClock.wall()) });
    scene.kubectl('POST', LEASES, {
      metadata: { name, annotations: { 'app.terraform.io/lock-info': info } },
      spec: { holderIdentity: '7f3a' },
    });
    await scene.advance('2h');
    // What `terraform force-unlock` writes.
    const unlocked = { metadata: { annotations: null }, spec: { holderIdentity: null } };
    return { after: () => scene.kubectl('PATCH', `${LEASES}/${name}`, unlocked) };
  },
};

const GATE = { name: 'leasehold.dev/lock' };
const RUNNING = { phase: 'Running', containerStatuses: [container('main')] };

function container(name: string, state: object = { running: {} }, restartCount = 0) {
  return { name, ready: 'running' in state, restartCount, state };
}

/** Creates a Pod that requests the lock `x`. The result says whether the operator has let it start. */
async function lockingPod(name: string, options = {}, spec = {}, metadata = {}) {
  const annotations = Object.fromEntries(
    Object.entries(options).map(([key, value]) => [`leasehold.dev/${key}`, value]),
  );
  const labels = { 'leasehold.dev/lock': 'x' };
  scene.kubectl('POST', PODS, {
    metadata: { name, labels, annotations, ...metadata },
    spec: { ...POD_SPEC, schedulingGates: [GATE], ...spec },
  });
  await scene.advance('2s');
  return () => scene.pod(name)?.metadata.annotations?.['leasehold.dev/fence'] !== undefined;
}

/** The Pod `a` holds the lock with this status, and `b` waits. */
async function holdingPod(status: object, options = {}, metadata = {}) {
  const operator = scene.startOperator();
  await lockingPod('a', options, {}, metadata);
  if (!('conditions' in status)) scene.kubectl('PATCH', `${PODS}/a`, { spec: { nodeName: 'n' } });
  scene.setPodStatus('a', status);
  return { operator, works: await lockingPod('b') };
}

function brokenHolder(status: object, options = {}): Case {
  return async () => {
    const { works } = await holdingPod(status, options);
    await scene.advance('15m');
    return { button: 'delete-pod', works };
  };
}

/** A Pod with a mistake in its template, which a person corrects. */
function wrongTemplate(options: object, spec = {}): Case {
  return async () => {
    scene.startOperator();
    await lockingPod('a', options, spec);
    await scene.advance('6m');
    return {
      after: () => scene.kubectl('DELETE', `${PODS}/a`),
      works: async () => (await lockingPod('corrected'))(),
    };
  };
}

const POD_CASES: Record<PodLockProblemKind, Case> = {
  'invalid-request': wrongTemplate({ permits: 'many' }),
  'not-gated': wrongTemplate({}, { schedulingGates: [] }),
  'other-gate': wrongTemplate({}, { schedulingGates: [GATE, { name: 'example.com/quota' }] }),
  async orphaned() {
    scene.startOperator();
    await lockingPod('a', { 'max-wait': '1m' });
    return { button: 'delete-pod', works: () => !scene.pod('a') };
  },
  async 'lock-lost'() {
    const { works } = await holdingPod(RUNNING);
    await scene.advance('1m');
    scene.annotate('x', { [HOLDER_PREFIX + holderId()]: null });
    await scene.advance('5s');
    return { button: 'delete-pod', works: () => works() && !scene.pod('a') };
  },
  'holder-unschedulable': brokenHolder({
    phase: 'Pending',
    conditions: [
      { type: 'PodScheduled', status: 'False', reason: 'Unschedulable', message: 'no node' },
    ],
  }),
  'holder-not-ready': brokenHolder({ phase: 'Pending' }),
  'holder-not-working': brokenHolder({
    phase: 'Running',
    containerStatuses: [
      {
        ...container('main', { waiting: { reason: 'CrashLoopBackOff' } }, 5),
        lastState: { terminated: { exitCode: 1, reason: 'Error' } },
      },
    ],
  }),
  async 'holder-ending'() {
    const { works } = await holdingPod(RUNNING);
    scene.stopsPods = false;
    scene.kubectl('DELETE', `${PODS}/a`);
    await scene.advance('30s');
    return { after: () => scene.stopPod('a'), works };
  },
  async 'holder-not-stopping'() {
    const { works } = await holdingPod(RUNNING);
    scene.stopsPods = false;
    scene.kubectl('DELETE', `${PODS}/a`);
    await scene.advance('3m');
    return { after: () => scene.stopPod('a'), works };
  },
  async 'holder-node-lost'() {
    const { works } = await holdingPod(RUNNING);
    const ready = (status: string) => ({
      conditions: [
        { type: 'ContainersReady', status: 'True' },
        { type: 'Ready', status, lastTransitionTime: new Date(scene.serverClock.wall()) },
      ],
    });
    scene.kubectl('PATCH', `${PODS}/a/status?fieldManager=kube-controller-manager`, {
      status: ready('False'),
    });
    await scene.advance('2m');
    const after = () => scene.setPodStatus('a', ready('True'));
    return { after, works: () => !works() };
  },
  async 'holder-missing'() {
    const { works, operator } = await holdingPod(RUNNING);
    operator.pause();
    await scene.stopPod('a');
    await scene.advance('2m');
    const after = async () => {
      operator.resume();
      await scene.advance('1m');
    };
    return { after, works };
  },
  async 'holder-copied'() {
    const { works, operator } = await holdingPod(RUNNING);
    operator.crash();
    await scene.stopPod('a');
    const key = HOLDER_PREFIX + holderId();
    const entry = must(scene.lease('x').metadata.annotations?.[key]);
    scene.annotate('x', {
      [key]: `${entry.replace('default/a', 'prod/a').replace(/ in=\S+/, '')} in=prod`,
    });
    await scene.advance('1m');
    return { button: 'take', after: () => scene.startOperator(), works };
  },
  async 'job-idle'() {
    const owner = { apiVersion: 'batch/v1', kind: 'Job', name: 'j', uid: 'j', controller: true };
    const ofJob = [{ scope: 'job' }, { ownerReferences: [owner] }] as const;
    const { operator } = await holdingPod(RUNNING, ...ofJob);
    scene.failPod('a');
    // The embedded API server has no Jobs, and the operator would release the lock of a Job that it cannot find.
    operator.pause();
    await scene.advance('631s');
    // The Job can create its next Pod again.
    const after = async () => {
      await lockingPod('retry', ofJob[0], {}, ofJob[1]);
      expect(scene.states).not.toContain('resolved');
      operator.resume();
    };
    return { after };
  },
  async 'rollout-deadlock'() {
    const ofRevision = (hash: string) => ({
      labels: { 'leasehold.dev/lock': 'x', 'pod-template-hash': hash },
      ownerReferences: [
        {
          apiVersion: 'apps/v1',
          kind: 'ReplicaSet',
          name: `web-${hash}`,
          uid: hash,
          controller: true,
        },
      ],
    });
    await holdingPod(RUNNING, {}, ofRevision('1'));
    scene.kubectl('DELETE', `${PODS}/b`);
    const works = await lockingPod('new', {}, {}, ofRevision('2'));
    await scene.advance('2m');
    // With `maxUnavailable: 100%`, the ReplicaSet deletes the old Pod.
    return { after: () => scene.kubectl('DELETE', `${PODS}/a`), works };
  },
  async 'permits-disagree'() {
    scene.startOperator();
    await start(scene.app('app').leasehold.semaphore('x', { permits: 3 }).acquire());
    await lockingPod('a');
    return {
      after: () => scene.kubectl('DELETE', `${PODS}/a`),
      works: async () => (await lockingPod('corrected', { permits: '3' }))(),
    };
  },
  async 'waits-for-itself'() {
    await holdingPod(RUNNING);
    const calling = new AbortController();
    await start(scene.app('a').leasehold.lock('x').acquire({ signal: calling.signal }));
    return { after: () => calling.abort() };
  },
  async paused() {
    const { held } = await hold();
    scene.annotate('x', { [PERMITS_ANNOTATION]: 'limit=0 stated=1' });
    await start(held.release());
    scene.startOperator();
    return { button: 'resume', works: await lockingPod('b') };
  },
  async 'not-processed'() {
    const works = await lockingPod('a');
    await scene.advance('1m');
    return { after: () => scene.startOperator(), works };
  },
};

const kindOf = ({ origin, state }: Problem): string => origin?.kind ?? state;

describe.each([
  ['a Lease', LEASE_CASES],
  ['a Pod lock', POD_CASES],
])('the remedy that the dashboard offers for a problem of %s', (_, cases) => {
  it.each(Object.entries(cases))('ends the problem %s', async (kind, arrange) => {
    const { before, button, after, works = () => true, isUnproven } = await arrange();
    await scene.open();
    expect(scene.problems.map(kindOf)).toContain(kind);
    const problem = must(scene.problems.find((one) => kindOf(one) === kind));
    expect(problem.action?.repair).toBe(button);
    expect(scene.states).not.toContain('resolved');

    await before?.();
    if (button) await scene.press(problem.action);
    await after?.();
    await scene.advance('10s');

    expect(scene.problems.filter((one) => kindOf(one) === kind && one.remedy !== '')).toEqual([]);
    expect(['resolved', 'unfinished'].some((one) => scene.states.has(one))).toBe(!isUnproven);
    expect(await works()).toBe(true);
  });
});
