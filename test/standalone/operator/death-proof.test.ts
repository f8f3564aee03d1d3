import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { ANY_CONTAINER, type Lease } from '../../../src/protocol/lease.ts';
import type { Verdict } from '../../../src/protocol/death-proof.ts';
import { observedPod, type ObservedPod } from '../../../src/protocol/observed-pod.ts';
import { forAll } from '../fuzz/budget.ts';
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
  statusStoredAt,
  verdictAt,
} from './operator-fixtures.ts';

const TWO = 'containerd://two';
const alive = { state: running('10:00:00') };
/** A Pod with one container. */
const withMain = (main: object, more: object = {}): ObservedPod =>
  pod({ ...more, statuses: { main } });

describe("the proof that a session's process is dead", () => {
  it('is the termination of its container', () => {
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

  it('uses the lastState of a restarted container only for a session that started before the restart', () => {
    expect(proof(restarted)).toMatchObject({ containerID: 'containerd://one' });
    expect(proof(restarted, session('11:30:00.000001'))).toBeUndefined();
    expect(proof(restarted, session('11:30:05.000000'))).toBeUndefined();
  });

  it('uses the container instance in which the session started, if two instances have terminated', () => {
    const state = ended('11:45:00', { containerID: TWO, startedAt: time('11:30:01') });
    const looping = withMain({ state, lastState: ended() });
    expect(proof(looping)).toMatchObject({ containerID: 'containerd://one' });
    expect(proof(looping, session('11:31:00.000000'))).toMatchObject({ containerID: TWO });
  });

  it('is accepted from a Pod that is being deleted, regardless of its phase', () => {
    const metadata = { deletionTimestamp: time('11:29:00') };
    expect(proof(pod({ metadata, status: { phase: 'Failed', reason: 'Evicted' } }))).toBeDefined();
  });

  it('requires all containers to have terminated if the session names no container', () => {
    const lease = session('11:00:00.000000', '');
    const main = { state: ended() };
    expect(proof(pod(), lease)).toBeDefined();
    expect(proof(pod({ statuses: { main, other: main } }), lease)).toBeDefined();
    for (const other of [alive, {}, { state: ended('10:59:00') }]) {
      expect(proof(pod({ statuses: { main, other } }), lease)).toBeUndefined();
    }
    // Init containers are ignored, because they exit before the regular containers start.
    expect(proof(pod({ spec: { initContainers: [{ name: 'setup' }] } }), lease)).toBeDefined();
    const sidecar = { name: 'sidecar', restartPolicy: 'Always' };
    for (const more of [{ initContainers: [sidecar] }, { ephemeralContainers: [{ name: 'sh' }] }]) {
      expect(proof(pod({ spec: more }), lease)).toBeUndefined();
    }
  });

  it('counts a container that was removed from the spec, and that only the status names', () => {
    const lease = session('11:00:00.000000', '');
    const main = { state: ended() };
    const spec = { containers: [{ name: 'main' }] };
    expect(proof(pod({ spec, statuses: { main, removed: alive } }), lease)).toBeUndefined();
    expect(proof(pod({ spec, statuses: { main, removed: main } }), lease)).toBeDefined();
    for (const field of ['initContainerStatuses', 'ephemeralContainerStatuses']) {
      const status = { [field]: [{ name: 'removed', ...alive }] };
      expect(proof(pod({ status }), lease), field).toBeUndefined();
    }
    const itself = pod({ spec: { containers: [{ name: 'other' }] }, statuses: { main } });
    expect(proof(itself)).toMatchObject({ container: 'main' });
  });
});

describe('a session is not considered dead because of', () => {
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
    'the phase Succeeded alone': withMain({}, { status: { phase: 'Succeeded' } }),
    'a container whose status was lost': withMain({ state: lost }),
    'a container that containerd has not found after its restart': end({
      reason: 'Unknown',
      exitCode: 255,
    }),
    'a container that the provider of a virtual node has not found': end({
      reason: 'NotFound',
      exitCode: -137,
    }),
    'a CRI-O termination with an unknown exit code': end({ reason: 'Error', exitCode: -1 }),
    'a container whose status was lost before it ran again': withMain({
      containerID: TWO,
      state: running('11:30:00'),
      lastState: lost,
    }),
    'a termination without a time': end({ finishedAt: null }),
    "a termination at Go's zero time": end({ finishedAt: '0001-01-01T00:00:00Z' }),
    'a termination at the Unix epoch': end({ finishedAt: '1970-01-01T00:00:00Z' }),
    'a termination of a container that never started': end({ startedAt: null }),
    'a termination without a container ID': end({ containerID: '' }),
    'a termination before the session started': withMain({ state: ended('10:59:59') }),
    'a termination in the second in which the session started': withMain({
      state: ended('11:00:00'),
    }),
    'the termination of a container that started after the session': end({
      startedAt: time('11:10:00'),
    }),
    'a termination later than the start of the current run (clock set back)': withMain({
      containerID: TWO,
      state: running('11:10:00'),
      lastState: ended(),
    }),
    'a termination later than the start of the next terminated run (clock set back)': withMain({
      state: ended('11:20:00', { containerID: TWO, startedAt: time('11:10:00') }),
      lastState: ended(),
    }),
    'a container that is reported as both terminated and running': withMain({
      containerID: 'containerd://one',
      state: running('11:30:00'),
      lastState: ended(),
    }),
    'the termination of another container': pod({
      statuses: { main: alive, sidecar: { state: ended() } },
    }),
    'a termination in another Pod with the same name': pod({ metadata: { uid: 'another' } }),
    'a termination in another namespace': pod({ metadata: { namespace: 'another' } }),
  };

  it.each(Object.entries(nothing))('%s', (_, given) => {
    expect(proof(given)).toBeUndefined();
  });

  it('the termination of a sidecar that is alone in its Pod', () => {
    expect(proof(pod(), session('11:00:00.500000', ANY_CONTAINER))).toBeUndefined();
  });

  it('a terminated container, if the session lacks a single owner Pod, a valid acquireTime or the role label', () => {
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

describe("a sidecar's session", () => {
  const lease = session('11:00:00.500000', ANY_CONTAINER);
  const sidecar = { state: ended() };
  const main = { state: ended('11:30:05', { containerID: TWO }) };

  it('is dead when all containers have terminated, even if one did so before the session began', () => {
    const setup = { state: ended('10:00:01', { containerID: 'containerd://setup' }) };
    expect(proof(pod({ statuses: { setup, sidecar, main } }), lease)).toMatchObject({
      container: 'main',
    });
  });

  it('is dead when a native sidecar and its program have terminated', () => {
    const spec = { initContainers: [{ name: 'sidecar', restartPolicy: 'Always' }] };
    const status = { initContainerStatuses: [{ name: 'sidecar', ...sidecar }] };
    expect(proof(pod({ statuses: { main }, spec, status }), lease)).toBeDefined();
  });

  it('is not dead if it began after the terminations', () => {
    const later = session('11:30:05.500000', ANY_CONTAINER);
    expect(proof(pod({ statuses: { sidecar, main } }), later)).toBeUndefined();
  });

  const again = { containerID: TWO, state: running('11:20:00'), lastState: ended('11:20:00') };
  const lost = { state: ended('11:30:00', { reason: 'ContainerStatusUnknown' }) };

  it.each(
    Object.entries({
      'the program runs': pod({ statuses: { sidecar, main: alive } }),
      'the program restarted before the sidecar died': pod({ statuses: { sidecar, main: again } }),
      'the kubelet has lost track of the program': pod({ statuses: { sidecar, main: lost } }),
      'an init container may run': pod({
        statuses: { sidecar, main },
        spec: { initContainers: [{ name: 'migrate' }] },
      }),
      'it is alone but for a finished init container': pod({
        statuses: { sidecar },
        spec: { initContainers: [{ name: 'setup' }] },
        status: { initContainerStatuses: [{ name: 'setup', ...main }] },
      }),
      'it is alone but for a finished debug container': pod({
        statuses: { sidecar },
        spec: { ephemeralContainers: [{ name: 'debug' }] },
        status: { ephemeralContainerStatuses: [{ name: 'debug', ...main }] },
      }),
      'the Pod uses the host network': pod({
        statuses: { sidecar, main },
        spec: { hostNetwork: true },
      }),
    }),
  )('is not dead if %s', (_, given) => {
    expect(proof(given, lease)).toBeUndefined();
  });
});

describe('clock checks in the proof of death', () => {
  const lease = session('11:29:50.500000');
  /**
   * Returns a Pod whose container terminated at `finish` (node clock). The API server stored that status at `storedAt`
   * (API server clock).
   */
  const reported = (finish: string, storedAt: string): ObservedPod =>
    withMain({ state: ended(finish) }, { metadata: statusStoredAt(storedAt) });
  const observed = reported('11:30:00', '11:30:00');
  const renewed = (renewTime: string, ...times: [created: string, renewed: string]): Lease =>
    stored({ ...lease, spec: { ...lease.spec, renewTime: time(renewTime) } }, ...times);

  it('accept a termination immediately, given a live watch event and matching node and API server clocks', () => {
    expect(verdictAt(observed, lease)).toMatchObject({ kind: 'dead', isObserved: true });
    // The node's clock is one second ahead of the API server's clock, which is tolerated.
    expect(verdictAt(reported('11:30:00', '11:29:59'), lease)).toMatchObject({ isObserved: true });
    expect(verdictAt(reported('11:30:00', '11:29:58'), lease)).toBeUndefined();
    expect(verdictAt(pod(), lease)).toBeUndefined();
  });

  it("wait for a missed session renewal if the operator's watch did not see the container terminate", () => {
    const late = renewed('11:29:58.500000', '11:29:50', '11:29:58');
    expect(verdictAt(restarted, late)).toBeUndefined();
    expect(verdictAt(restarted, late, '11:30:00')).toMatchObject({ kind: 'early', wait: 6_500 });
    expect(verdictAt(restarted, late, '11:30:05')).toMatchObject({ kind: 'early', wait: 1_500 });
    const silent = { kind: 'dead', isObserved: false };
    expect(verdictAt(restarted, late, '11:30:06')).toMatchObject(silent);
  });

  it.each([
    // The first array holds creation times that indicate clock skew. The second array holds acceptable times. A late
    // creation time (11:29:58) is acceptable, because the CREATE request may have been slow.
    ['beginning', ['11:29:48', '11:30:01'], ['11:29:49', '11:29:58']],
    ['renewal', ['11:29:48', '11:30:01'], ['11:29:50']],
  ])('detect clock skew at the %s of the session', (why, doubtful, fine) => {
    const of = (clock: string): Verdict | undefined => {
      const times: [string, string] = why === 'renewal' ? ['11:29:50', clock] : [clock, '11:29:50'];
      return verdictAt(observed, stored(lease, ...times));
    };
    for (const clock of doubtful) expect(of(clock)).toMatchObject({ kind: 'doubtful', why });
    for (const clock of fine) expect(of(clock)).toMatchObject({ kind: 'dead' });
  });

  it('detect clock skew at the termination of the container', () => {
    const doubtful = { kind: 'doubtful', why: 'end' };
    expect(verdictAt(reported('11:40:00', '11:30:00'), lease, '11:30:20')).toMatchObject(doubtful);
    const after = renewed('11:30:01.000000', '11:29:50', '11:30:01');
    expect(verdictAt(observed, after)).toMatchObject(doubtful);
    const within = renewed('11:30:00.900000', '11:29:50', '11:30:00');
    expect(verdictAt(observed, within)).toMatchObject({ kind: 'dead' });
  });

  it("reject the proof if the session's API server timestamps are missing or too close to the container's termination", () => {
    const young = session('11:29:59.900000');
    expect(verdictAt(observed, young)).toMatchObject({ kind: 'dead' });
    expect(verdictAt(observed, stored(young, '11:30:00', '11:29:59'), '12:00:00')).toBeUndefined();
    expect(verdictAt(reported('11:30:00', '11:29:59'), young)).toBeUndefined();
    const { creationTimestamp: _, ...uncreated } = lease.metadata;
    expect(verdictAt(observed, { ...lease, metadata: uncreated })).toBeUndefined();
    const { managedFields: _fields, ...undated } = lease.metadata;
    expect(verdictAt(observed, { ...lease, metadata: undated })).toBeUndefined();
  });

  it('must pass for every container of the Pod if the session does not name its container', () => {
    const other = { state: running('11:40:00'), lastState: ended('11:40:00') };
    const statuses = { main: { state: ended() }, other };
    const both = pod({ statuses, metadata: statusStoredAt('11:40:00') });
    expect(verdictAt(both, session('11:29:50.500000', ''))).toBeUndefined();
    const young = stored(session('11:29:59.900000', ''), '11:30:00', '11:29:59');
    expect(verdictAt(both, young, '12:00:00')).toBeUndefined();
  });
});

it(
  "for any Pod, a container termination before the session's start never proves that the session is dead",
  { tags: 'long' },
  async () => {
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
    await forAll(2_000, [fc.oneof(anything, pods)], (given) => {
      const observed = observedPod(given);
      const found = observed && proof(observed);
      if (!found) return;
      expect(found.finishedAt).toBeGreaterThan(found.sessionStart);
      expect(found.containerID).not.toBe('');
      expect(found.reason).not.toBe('ContainerStatusUnknown');
    });
  },
);
