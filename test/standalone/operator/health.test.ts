import { describe, expect, it } from 'vitest';
import { checkOperator } from '../../../src/admin/commands/doctor/check-operator.ts';
import { checkPodLocks } from '../../../src/admin/commands/doctor/check-pod-locks.ts';
import { listSnapshot } from '../../../src/inspect/list.ts';
import type { Cluster } from '../../../src/kube/cluster.ts';
import { noResponse } from '../../../src/kube/outcome.ts';
import type { Transport } from '../../../src/kube/transport/transport.ts';
import { EventWriter } from '../../../src/operator/events/event-writer.ts';
import { Manager } from '../../../src/operator/manager.ts';
import { ELECTION, ELECTION_TIMES } from '../../../src/operator/own-election.ts';
import { intercept } from './operator-world.ts';
import { refused } from '../pod-locks/job-lock-world.ts';
import { PodLockWorld } from '../pod-locks/pod-lock-world.ts';

const CAUSE = 'cannot list and watch Pods: server error (HTTP 500, cannot decode a Pod)';
const BROKEN = { ...noResponse(new Error('HTTP 500, cannot decode a Pod')), status: 500 };
const MINUTE = 60_000;

/** Starts a replica whose lists of Pods fail while `faults.pods` is set. */
function replica(world: PodLockWorld, pods: object | undefined, namespaces?: string[]) {
  const process = world.process('operator', '');
  const { requests, host: clock, leasehold } = process;
  const faults: Record<'pods' | 'events', object | undefined> = { pods, events: undefined };
  intercept(requests, ({ path }, send) => {
    const fault = path.endsWith('/pods') ? faults.pods : path.includes('/events') && faults.events;
    return fault ? Promise.resolve(fault as never) : send();
  });
  const events = new EventWriter(requests, clock);
  const manager = new Manager({
    ...{ requests, clock, random: world.nextRandom, namespaces, stuckAfter: 0, podLocks: true },
    report: (report) => events.report(report),
  });
  const election = leasehold.election(ELECTION, ELECTION_TIMES);
  void manager.run(election, 'default', () => undefined, new AbortController().signal);
  return { faults, crash: () => world.crash(process) };
}

async function doctor(world: PodLockWorld) {
  const { requests, host: clock } = world.process('doctor', '');
  const transport = requests as unknown as Transport;
  const cluster = { transport, clock, namespace: 'default' } as unknown as Cluster;
  const operator = await world.time.settled(checkOperator(cluster));
  const listing = listSnapshot(transport, clock, { namespace: 'default' });
  const { snapshot } = await world.time.settled(listing);
  return { operator, pods: checkPodLocks('default', snapshot, operator) };
}

describe("while the operator's cache cannot load, doctor", () => {
  async function broken() {
    const world = new PodLockWorld();
    const operator = replica(world, BROKEN);
    await world.time.advance(15_000);
    expect((await doctor(world)).operator).toMatchObject({
      level: 'warning',
      message: expect.stringContaining(`runs, but its cache cannot load: ${CAUSE}`) as unknown,
      data: { running: true },
    });
    return { world, ...operator };
  }

  it('names the cause for a gated Pod, until the error is fixed', { tags: 'long' }, async () => {
    const { world, faults } = await broken();
    await world.gated('backup');
    await world.time.advance(30 * MINUTE);
    const { pods } = await doctor(world);
    expect(pods.map(({ message }) => message)).toEqual([expect.stringContaining(CAUSE)]);

    faults.pods = undefined;
    await world.time.advance(15_000);
    expect(world.ungated()).toEqual(['backup']);
    expect((await doctor(world)).operator.level).toBe('good');
  });

  it('forgets the cause when a healthy replica takes over', async () => {
    const { world, crash } = await broken();
    crash();
    replica(world, undefined);
    await world.time.advance(20_000);
    expect((await doctor(world)).operator.level).toBe('good');
  });

  it('forgets the cause within ten minutes if the Event of the recovery is lost', async () => {
    const { world, faults } = await broken();
    Object.assign(faults, { pods: undefined, events: BROKEN });
    await world.time.advance(10 * MINUTE);
    expect((await doctor(world)).operator.level).toBe('good');
  });
});

describe('doctor finds no fault in the operator', () => {
  it('after a short failure of a list', async () => {
    const world = new PodLockWorld();
    const { faults } = replica(world, BROKEN);
    await world.time.advance(1_000);
    faults.pods = undefined;
    await world.time.advance(MINUTE);
    expect(world.handler.store.list('events')).toEqual([]);
    expect((await doctor(world)).operator.level).toBe('good');
  });

  it('if one of its namespaces was deleted, along with its Role', async () => {
    const world = new PodLockWorld();
    replica(world, refused(403, 'Forbidden'), ['deleted']);
    await world.time.advance(MINUTE);
    expect((await doctor(world)).operator.level).toBe('good');
  });
});

it.each([
  ['OOMKilled', 'is not running, and its Pod operator-0 ran out of memory'],
  ['Error', 'is not running: its leader'],
])('doctor explains an operator whose container ended with %s', async (reason, message) => {
  const world = new PodLockWorld();
  const pod = await world.pod('operator-0');
  await world.editPod(pod.name, { labels: { 'app.kubernetes.io/component': 'operator' } });
  const { crash } = replica(world, undefined);
  await world.time.advance(1_000);
  crash();
  await world.reportTermination(pod, { reason });
  await world.time.advance(20_000);
  expect((await doctor(world)).operator.message).toContain(message);
});
