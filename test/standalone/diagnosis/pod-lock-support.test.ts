import { describe, expect, it } from 'vitest';
import { checkOperator } from '../../../src/admin/commands/doctor/check-operator.ts';
import { checkPodLocks } from '../../../src/admin/commands/doctor/check-pod-locks.ts';
import { checkWorkloads } from '../../../src/admin/commands/doctor/check-workloads.ts';
import { podLockSupport } from '../../../src/admin/commands/doctor/pod-lock-support.ts';
import { parseOperatorStatus } from '../../../src/diagnosis/operator-status.ts';
import { listSnapshot } from '../../../src/inspect/list.ts';
import type { Cluster } from '../../../src/kube/cluster.ts';
import type { Transport } from '../../../src/kube/transport/transport.ts';
import { Manager, type ManagerOptions } from '../../../src/operator/manager.ts';
import { ELECTION, ELECTION_TIMES } from '../../../src/operator/own-election.ts';
import { LOCK_LABEL } from '../../../src/protocol/pod-lock/request.ts';
import { intercept } from '../operator/operator-world.ts';
import { PodLockWorld } from '../pod-locks/pod-lock-world.ts';

const TURN_ON = /helm upgrade .* --set operator.podLocks=true/;
const ADD_GATE = 'schedulingGates';
const WITHOUT_LOCKS = 'install.md#if-the-chart-is-already-uninstalled';

/** Runs an operator until it leads. Returns the function that stops it. */
async function lead(world: PodLockWorld, settings: Partial<ManagerOptions>) {
  const { requests, host: clock, leasehold } = world.process('operator', '');
  const deps = { requests, clock, random: world.nextRandom, report: () => undefined };
  const manager = new Manager({ ...deps, namespaces: undefined, stuckAfter: 0, ...settings });
  const stop = new AbortController();
  const election = leasehold.election(ELECTION, ELECTION_TIMES);
  const running = manager.run(election, 'default', () => undefined, stop.signal);
  await world.time.advance(5_000);
  return () => {
    stop.abort();
    return world.time.settled(running);
  };
}

/** @param annotations - those of the Pod template of a Job with the label and no gate, if there is one */
async function doctor(world: PodLockWorld, annotations?: object) {
  const { requests, host: clock } = world.process('doctor', '');
  const template = { metadata: { labels: { [LOCK_LABEL]: 'db' }, annotations }, spec: {} };
  const job = { metadata: { name: 'backup', namespace: 'default' }, spec: { template } };
  intercept(requests, ({ path }, send) => {
    if (!/^\/apis\/(apps|batch|admissionregistration)|replicationcontrollers/.test(path))
      return send();
    const items = annotations && path.endsWith('/jobs') ? [job] : [];
    const body = { metadata: { resourceVersion: '1' }, items };
    return Promise.resolve({ kind: 'done', status: 200, body } as never);
  });
  const transport = requests as unknown as Transport;
  const cluster = { transport, clock, namespace: 'default' } as unknown as Cluster;
  const operator = await world.time.settled(checkOperator(cluster));
  const listing = listSnapshot(transport, clock, { namespace: 'default' });
  const { snapshot } = await world.time.settled(listing);
  const pods = checkPodLocks('default', snapshot, operator);
  const workloads = await world.time.settled(checkWorkloads(transport, 'default', operator));
  return { operator, pods, workloads };
}

describe('if Pod locks are off, doctor', () => {
  it('advises the gate for a Pod only after they are on', async () => {
    const world = new PodLockWorld();
    const stop = await lead(world, {});
    await world.gated('backup', {}, { schedulingGates: [] });
    const [before] = (await doctor(world)).pods;
    expect(before?.message).toMatch(/runs without the lock. Also, Pod locks are off/);
    expect(before?.remedy?.split(ADD_GATE)[0]).toMatch(TURN_ON);

    await stop();
    await lead(world, { podLocks: true });
    const [after] = (await doctor(world)).pods;
    expect(after?.remedy).toMatch(/^add "schedulingGates/);
  });

  it('advises the gate for a workload only after they are on', async () => {
    const world = new PodLockWorld();
    const stop = await lead(world, {});
    expect((await doctor(world, {})).workloads).toMatchObject([
      { level: 'bad', remedy: expect.stringMatching(TURN_ON) as string },
    ]);

    await stop();
    expect((await doctor(world, {})).workloads[0]?.remedy).toMatch(
      /^first check .*schedulingGates/,
    );
    await lead(world, { podLocks: true });
    expect((await doctor(world, {})).workloads[0]?.remedy).toMatch(/^set 'schedulingGates/);
  });

  it('names the cause for a Pod that a rollback has left gated, until they are on again', async () => {
    const world = new PodLockWorld();
    const stopFirst = await lead(world, { podLocks: true });
    await world.holderAndNext();
    await stopFirst();
    const stopSecond = await lead(world, {});
    const { pods } = await doctor(world);
    expect(pods).toMatchObject([{ level: 'bad' }]);
    expect(pods[0]?.message).toMatch(/^1 Pod cannot start .*: Pod locks are off in the operator/);
    expect(pods[0]?.remedy).toMatch(TURN_ON);
    expect(pods[0]?.remedy).toContain(WITHOUT_LOCKS);

    await stopSecond();
    await lead(world, { podLocks: true });
    await world.exit('holder');
    await world.time.advance(5_000);
    expect(world.ungated()).toContain('next');
    expect((await doctor(world)).pods).toMatchObject([{ level: 'good' }]);
  });

  it('offers both ways out for a Pod that an uninstall has left gated', async () => {
    const world = new PodLockWorld();
    await world.gated('backup');
    const [finding] = (await doctor(world)).pods;
    expect(finding?.message).toContain('no operator is installed');
    expect(finding?.remedy).toContain('helm install');
    expect(finding?.remedy).toContain(WITHOUT_LOCKS);
  });
});

it('doctor reports a namespace that no operator watches', async () => {
  const world = new PodLockWorld();
  await lead(world, { podLocks: true, namespaces: ['billing'] });
  await world.gated('backup');
  const { operator, pods } = await doctor(world);
  expect(operator.message).toMatch(/with version .*; it does not watch default$/);
  expect(pods[0]?.remedy).toMatch(/^add default to the chart value operator.namespaces/);
});

it.for([false, true])('doctor knows without policies that jobLocks is %s', async (jobLocks) => {
  const world = new PodLockWorld();
  await lead(world, { podLocks: true, jobLocks });
  const { workloads } = await doctor(world, { 'leasehold.dev/scope': 'job' });
  expect(workloads.some(({ data }) => data?.kind === 'job-locks-disabled')).toBe(!jobLocks);
});

it('an operator leads even if its namespaces do not fit into the value of an election', async () => {
  const world = new PodLockWorld();
  const namespaces = Array.from({ length: 20 }, (_, index) => `n${index}`.padEnd(63, 'x'));
  await lead(world, { podLocks: true, namespaces });
  expect((await doctor(world)).operator.data).toMatchObject({
    running: true,
    operators: [{ features: ['pod-locks'], namespaces: null }],
  });
});

it.for<[string, readonly string[], boolean]>([
  ['on', ['features= namespaces=*', 'features=pod-locks,later namespaces=a,b later=1'], false],
  ['off', ['features=pod-locks namespaces=ab', 'features= namespaces=a'], true],
  ['off', ['features=pod-locks namespaces=b'], true],
  // An operator that the user cannot see may serve the namespace.
  ['unknown', ['features=pod-locks namespaces=b'], false],

  // So may one that publishes nothing.
  ['unknown', ['features= namespaces=*', ''], true],
])('Pod locks are %s in namespace a with the operators %j', ([state, values, allNamespaces]) => {
  const operators = values.map((value) => ({
    namespace: 'leasehold',
    ...parseOperatorStatus(`1.2.3 ${value}`).scope,
  }));
  const data = { operators, allNamespaces };
  const operator = { check: 'operator', level: 'good', message: '', data } as const;
  expect(podLockSupport(operator, 'a').state).toBe(state);
});
