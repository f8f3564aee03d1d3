import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { ANY_CONTAINER, type Lease } from '../../../src/protocol/lease.ts';
import type { Verdict } from '../../../src/operator/proofs/death.ts';
import { observedPod, type ObservedPod } from '../../../src/operator/cache/observed-pod.ts';
import {
  OWNER,
  ended,
  pod,
  proof,
  restarted,
  running,
  session,
  stored,
  time,
  toldAt,
  verdictAt,
} from './operator-given.ts';

const TWO = 'containerd://two';
const alive = { state: running('10:00:00') };
/** A Pod with one container. */
const withMain = (main: object, more: object = {}): ObservedPod =>
  pod({ ...more, statuses: { main } });

describe('what proves that the process of a session has ended', () => {
  it('is the end of its container', () => {
    expect(proof(pod())).toEqual({
      pod: 'controller-0',
      podUid: 'pod-uid',
      container: 'main',
      containerID: 'containerd://one',
      reason: 'OOMKilled',
      exitCode: 137,
      sessionStart: Date.UTC(2026, 0, 1, 11, 0, 0, 500),
      finishedAt: Date.UTC(2026, 0, 1, 11, 30),
    });
  });

  it('is the end of the container before the one that runs now', () => {
    expect(proof(restarted)).toMatchObject({ containerID: 'containerd://one' });
    expect(proof(restarted, session('11:30:00.000001'))).toBeUndefined();
    expect(proof(restarted, session('11:30:05.000000'))).toBeUndefined();
  });

  it('is that of the right one of two ends', () => {
    const state = ended('11:45:00', { containerID: TWO, startedAt: time('11:30:01') });
    const looping = withMain({ state, lastState: ended() });
    expect(proof(looping)).toMatchObject({ containerID: 'containerd://one' });
    expect(proof(looping, session('11:31:00.000000'))).toMatchObject({ containerID: TWO });
  });

  it('is told by the last state of a Pod that is being deleted, of whatever phase', () => {
    const metadata = { deletionTimestamp: time('11:29:00') };
    expect(proof(pod({ metadata, status: { phase: 'Failed', reason: 'Evicted' } }))).toBeDefined();
  });

  it('is the end of all containers where the session does not say in which it is', () => {
    const lease = session('11:00:00.000000', '');
    const main = { state: ended() };
    expect(proof(pod(), lease)).toBeDefined();
    expect(proof(pod({ statuses: { main, other: main } }), lease)).toBeDefined();
    for (const other of [alive, {}, { state: ended('10:59:00') }]) {
      expect(proof(pod({ statuses: { main, other } }), lease)).toBeUndefined();
    }
    // Those that were over before the others began do not count.
    expect(proof(pod({ spec: { initContainers: [{ name: 'setup' }] } }), lease)).toBeDefined();
    const sidecar = { name: 'sidecar', restartPolicy: 'Always' };
    for (const more of [{ initContainers: [sidecar] }, { ephemeralContainers: [{ name: 'sh' }] }]) {
      expect(proof(pod({ spec: more }), lease)).toBeUndefined();
    }
  });
});

describe('what proves nothing', () => {
  const end = (more: object): ObservedPod => withMain({ state: ended('11:30:00', more) });
  const lost = ended('11:30:00', { reason: 'ContainerStatusUnknown' });
  const conditions = [
    { type: 'DisruptionTarget', status: 'True', reason: 'DeletionByPodGC' },
    { type: 'Ready', status: 'False', reason: 'NodeNotReady' },
  ];
  const nothing: Readonly<Record<string, ObservedPod>> = {
    'an eviction, a disruption and a deletion of a Pod that runs': withMain(alive, {
      metadata: { deletionTimestamp: time('11:30:00') },
      status: { phase: 'Failed', reason: 'Evicted', conditions },
    }),
    'a phase that says it has succeeded': withMain({}, { status: { phase: 'Succeeded' } }),
    'a container whose status was lost': withMain({ state: lost }),
    'a container that containerd has not found after its restart': end({
      reason: 'Unknown',
      exitCode: 255,
    }),
    'a container that the provider of a virtual node has not found': end({
      reason: 'NotFound',
      exitCode: -137,
    }),
    'a container of whose end CRI-O knows no exit code': end({ reason: 'Error', exitCode: -1 }),
    'a container whose status was lost before it ran again': withMain({
      containerID: TWO,
      state: running('11:30:00'),
      lastState: lost,
    }),
    'an end without a time': end({ finishedAt: null }),
    "an end at Go's zero time": end({ finishedAt: '0001-01-01T00:00:00Z' }),
    "an end at Unix' zero time": end({ finishedAt: '1970-01-01T00:00:00Z' }),
    'an end of a container that never started': end({ startedAt: null }),
    'an end of no container': end({ containerID: '' }),
    'an end before the session began': withMain({ state: ended('10:59:59') }),
    'an end in the second in which the session began': withMain({ state: ended('11:00:00') }),
    'the end of a container that began after the session': end({ startedAt: time('11:10:00') }),
    'an end after the start of the container that runs now: the clock was set back': withMain({
      containerID: TWO,
      state: running('11:10:00'),
      lastState: ended(),
    }),
    'an end after the start of the next run, which has ended too: the clock was set back': withMain(
      {
        state: ended('11:20:00', { containerID: TWO, startedAt: time('11:10:00') }),
        lastState: ended(),
      },
    ),
    'the end of a container that runs': withMain({
      containerID: 'containerd://one',
      state: running('11:30:00'),
      lastState: ended(),
    }),
    'the end of another container': pod({ statuses: { main: alive, sidecar: { state: ended() } } }),
    'the end of another Pod of that name': pod({ metadata: { uid: 'another' } }),
    'the end in another namespace': pod({ metadata: { namespace: 'another' } }),
  };

  it.each(Object.entries(nothing))('%s', (_, given) => {
    expect(proof(given)).toBeUndefined();
  });

  it('the end of any container, if programs in others rely on the process', () => {
    expect(proof(pod(), session('11:00:00.500000', ANY_CONTAINER))).toBeUndefined();
  });

  it('a session that others own too, that nobody owns, that does not say when it began', () => {
    const lease = session('11:00:00.500000');
    const { metadata, spec } = lease;
    const of = (owners: object[]): Lease => {
      return { ...lease, metadata: { ...metadata, ownerReferences: owners as never } };
    };
    expect(proof(pod(), of([OWNER, { ...OWNER, uid: 'x' }]))).toBeUndefined();
    expect(proof(pod(), of([{ ...OWNER, kind: 'ReplicaSet' }]))).toBeUndefined();
    expect(proof(pod(), of([]))).toBeUndefined();
    expect(proof(pod(), { ...lease, spec: { ...spec, acquireTime: null } })).toBeUndefined();
    expect(proof(pod(), { ...lease, spec: { ...spec, acquireTime: 'soon' } })).toBeUndefined();
    expect(proof(pod(), { ...lease, metadata: { ...metadata, labels: {} } })).toBeUndefined();
  });
});

describe('clocks that do not agree', () => {
  const lease = session('11:29:50.500000');
  /** The kubelet's status, with the time at which the server stored it. */
  const told = (finish: string, storedAt: string): ObservedPod =>
    withMain({ state: ended(finish) }, { metadata: toldAt(storedAt) });
  const heard = told('11:30:00', '11:30:00');
  const renewed = (renewTime: string, ...times: [created: string, renewed: string]): Lease =>
    stored({ ...lease, spec: { ...lease.spec, renewTime: time(renewTime) } }, ...times);

  it('prove nothing, but an end that was heard when it was reported needs no more', () => {
    expect(verdictAt(heard, lease)).toMatchObject({ kind: 'dead', isHeard: true });
    // The node's clock is a little ahead.
    expect(verdictAt(told('11:30:00', '11:29:59'), lease)).toMatchObject({ isHeard: true });
    expect(verdictAt(told('11:30:00', '11:29:58'), lease)).toBeUndefined();
    expect(verdictAt(pod(), lease)).toBeUndefined();
  });

  it('are asked for silence where the end was not heard when it was reported', () => {
    const late = renewed('11:29:58.500000', '11:29:50', '11:29:58');
    expect(verdictAt(restarted, late)).toBeUndefined();
    expect(verdictAt(restarted, late, '11:30:00')).toMatchObject({ kind: 'early', wait: 6_500 });
    expect(verdictAt(restarted, late, '11:30:05')).toMatchObject({ kind: 'early', wait: 1_500 });
    const silent = { kind: 'dead', isHeard: false };
    expect(verdictAt(restarted, late, '11:30:06')).toMatchObject(silent);
  });

  it.each([
    // The request that created it may have taken long.
    ['beginning', ['11:29:48', '11:30:01'], ['11:29:49', '11:29:58']],
    ['renewal', ['11:29:48', '11:30:01'], ['11:29:50']],
  ])('are seen at the %s of the session', (why, doubtful, fine) => {
    const of = (clock: string): Verdict | undefined => {
      const times: [string, string] = why === 'renewal' ? ['11:29:50', clock] : [clock, '11:29:50'];
      return verdictAt(heard, stored(lease, ...times));
    };
    for (const clock of doubtful) expect(of(clock)).toMatchObject({ kind: 'doubtful', why });
    for (const clock of fine) expect(of(clock)).toMatchObject({ kind: 'dead' });
  });

  it('are seen at the end', () => {
    const doubtful = { kind: 'doubtful', why: 'end' };
    expect(verdictAt(told('11:40:00', '11:30:00'), lease, '11:30:20')).toMatchObject(doubtful);
    const after = renewed('11:30:01.000000', '11:29:50', '11:30:01');
    expect(verdictAt(heard, after)).toMatchObject(doubtful);
    const within = renewed('11:30:00.900000', '11:29:50', '11:30:00');
    expect(verdictAt(heard, within)).toMatchObject({ kind: 'dead' });
  });

  it('need the times of the server: the second of the end, or of its report, is unclear', () => {
    const young = session('11:29:59.900000');
    expect(verdictAt(heard, young)).toMatchObject({ kind: 'dead' });
    expect(verdictAt(heard, stored(young, '11:30:00', '11:29:59'), '12:00:00')).toBeUndefined();
    expect(verdictAt(told('11:30:00', '11:29:59'), young)).toBeUndefined();
    const { creationTimestamp: _, ...uncreated } = lease.metadata;
    expect(verdictAt(heard, { ...lease, metadata: uncreated })).toBeUndefined();
    const { managedFields: _fields, ...undated } = lease.metadata;
    expect(verdictAt(heard, { ...lease, metadata: undated })).toBeUndefined();
  });

  it('are asked about the end of each container that the process may have been in', () => {
    const other = { state: running('11:40:00'), lastState: ended('11:40:00') };
    const statuses = { main: { state: ended() }, other };
    const both = pod({ statuses, metadata: toldAt('11:40:00') });
    expect(verdictAt(both, session('11:29:50.500000', ''))).toBeUndefined();
    const young = stored(session('11:29:59.900000', ''), '11:30:00', '11:29:59');
    expect(verdictAt(both, young, '12:00:00')).toBeUndefined();
  });
});

it('whatever is in a Pod, it is read, and a proof is never of an end before the session', () => {
  const anything = fc.anything({ withNullPrototype: false });
  const terminated = fc.record(
    {
      containerID: fc.oneof(fc.constantFrom('', 'containerd://one', TWO), anything),
      reason: fc.oneof(fc.constantFrom('Error', 'ContainerStatusUnknown'), anything),
      startedAt: fc.oneof(fc.constantFrom(time('10:00:00'), null), anything),
      finishedAt: fc.oneof(fc.constantFrom(time('11:30:00'), time('10:30:00'), null), anything),
    },
    { requiredKeys: [] },
  );
  const state = fc.oneof(
    anything,
    fc.record({ terminated: fc.oneof(terminated, anything) }),
    fc.record({ running: fc.oneof(fc.record({ startedAt: anything }), anything) }),
  );
  const status = fc.record({ name: fc.constant('main'), state, lastState: state });
  const statuses = fc.array(fc.oneof(anything, status), { maxLength: 3 });
  const containers = fc.array(fc.constant({ name: 'main' }), { maxLength: 2 });
  const pods = fc.record({
    metadata: fc.constant({ ...OWNER, namespace: 'billing' }),
    spec: fc.oneof(anything, fc.record({ containers })),
    status: fc.oneof(anything, fc.record({ containerStatuses: fc.oneof(anything, statuses) })),
  });
  fc.assert(
    fc.property(fc.oneof(anything, pods), (given) => {
      const observed = observedPod(given);
      const found = observed && proof(observed);
      if (!found) return;
      expect(found.finishedAt).toBeGreaterThan(found.sessionStart);
      expect(found.containerID).not.toBe('');
      expect(found.reason).not.toBe('ContainerStatusUnknown');
    }),
    { numRuns: 2_000 },
  );
});
