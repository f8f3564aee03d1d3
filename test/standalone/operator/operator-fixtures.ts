import type { Lease } from '../../../src/protocol/lease.ts';
import { newSessionLease } from '../../../src/protocol/session-lease.ts';
import { verdictOn, type Proof, type Verdict } from '../../../src/protocol/death-proof.ts';
import { holderPatterns, type KnownPods } from '../../../src/operator/proofs/holder-identity.ts';
import { observedPod, type ObservedPod } from '../../../src/protocol/observed-pod.ts';
import { PodStore } from '../../../src/operator/cache/pod-store.ts';
import {
  verdictOnTerm,
  type TermEnd,
  type TermVerdict,
} from '../../../src/operator/proofs/term-end.ts';

/** The random suffix of a leader identity in the format of client-go, `<pod name>_<uuid>`. */
export const UUID = '6f1c1c6a-8d5b-4a53-9a0e-2f3f6f0b7f11';
export const time = (clock: string): string => `2026-01-01T${clock}Z`;
const POD = { namespace: 'billing', name: 'controller-0', uid: 'pod-uid' };
export const OWNER = { apiVersion: 'v1', kind: 'Pod', name: POD.name, uid: POD.uid };

/** The state of a terminated container. */
export const ended = (finish = '11:30:00', more: object = {}): object => ({
  terminated: {
    containerID: 'containerd://one',
    exitCode: 137,
    reason: 'OOMKilled',
    startedAt: time('10:00:00'),
    finishedAt: time(finish),
    ...more,
  },
});
export const running = (start: string): object => ({ running: { startedAt: time(start) } });

interface PodOverrides {
  readonly metadata?: object;
  readonly spec?: object;
  readonly status?: object;
  readonly statuses?: Readonly<Record<string, object>>;
}

/** Returns a Pod. By default it has one container, `main`, which has terminated. */
export function pod(given: PodOverrides = {}): ObservedPod {
  const statuses = given.statuses ?? { main: { state: ended() } };
  const containers = Object.keys(statuses).map((name) => ({ name }));
  const containerStatuses = Object.entries(statuses).map(([name, one]) => ({ name, ...one }));
  const observed = observedPod({
    metadata: { ...POD, creationTimestamp: time('09:59:00'), ...given.metadata },
    spec: { nodeName: 'node-1', containers, ...given.spec },
    status: { containerStatuses, ...given.status },
  });
  if (!observed) throw new Error('no Pod');
  return observed;
}

/** The default Pod after its container has restarted. */
export const restarted = pod({
  metadata: statusStoredAt('11:30:01'),
  statuses: {
    main: {
      containerID: 'containerd://two',
      state: running('11:30:00'),
      lastState: ended('11:30:00'),
    },
  },
});

/**
 * Returns Pod metadata with `managedFields`, which say that the API server stored the container statuses at `storedAt`.
 * The entry for the Pod conditions has a later timestamp. The operator must not confuse the two timestamps.
 */
export function statusStoredAt(storedAt: string): object {
  const written = (field: string, clock: string): object => {
    return { time: time(clock), fieldsV1: { 'f:status': { [field]: {} } } };
  };
  return {
    managedFields: [written('f:containerStatuses', storedAt), written('f:conditions', '11:59:00')],
  };
}

function renewedAt(clock: string): object {
  const fieldsV1 = { 'f:spec': { 'f:renewTime': {} } };
  return { managedFields: [{ manager: 'controller', time: time(clock), fieldsV1 }] };
}

/**
 * Returns a session Lease that was created at `start` and never renewed. If `container` is empty, the Lease names no
 * container.
 */
export function session(start: string, container = 'main'): Lease {
  const lease = newSessionLease({
    name: 'controller-0-1f9a3c21',
    namespace: POD.namespace,
    identity: POD.name,
    ttl: 15,
    now: time(start),
    owner: OWNER,
    container: container || undefined,
  });
  return stored(lease, start.slice(0, 8), start.slice(0, 8));
}

/** Adds the API server's timestamps for the creation and the last renewal. */
export function stored(lease: Lease, created: string, renewed: string): Lease {
  const times = { creationTimestamp: time(created), ...renewedAt(renewed) };
  return { ...lease, metadata: { ...lease.metadata, ...times } };
}

export function verdictAt(given: ObservedPod, lease: Lease, seenAt?: string): Verdict | undefined {
  return verdictOn(given, lease, { serverTime: at(seenAt), ttl: 15_000 });
}

const at = (clock: string | undefined): number | undefined =>
  clock === undefined ? undefined : Date.parse(time(clock));

/**
 * Returns the evidence from the Pod's status that the session's process is dead, or undefined if there is none. The
 * check runs at 12:00, long after the container terminated.
 */
export function proof(given: ObservedPod, lease = session('11:00:00.500000')): Proof | undefined {
  const verdict = verdictAt(given, lease, '12:00:00');
  return verdict?.kind === 'dead' ? verdict.proof : undefined;
}

interface LeaderLeaseOverrides {
  readonly holder?: string;
  readonly acquired?: string;
  readonly renewed?: string;
  /**
   * The API server's timestamp for the last renewal of the Lease. Defaults to `renewed`, the leader's own timestamp.
   */
  readonly stored?: string;
  readonly annotations?: Record<string, string>;
  readonly labels?: Record<string, string>;
  readonly spec?: object;
}

/** The Lease of a leader in the namespace `billing`. */
export function held(given: LeaderLeaseOverrides = {}): Lease {
  const { annotations = {}, labels = {}, renewed = '11:29:58.500000' } = given;
  const stored = renewedAt(given.stored ?? renewed.slice(0, 8));
  return {
    metadata: { name: 'controller', namespace: 'billing', annotations, labels, ...stored },
    spec: {
      holderIdentity: given.holder ?? `controller-0_${UUID}`,
      leaseDurationSeconds: 15,
      acquireTime: time(given.acquired ?? '11:00:00.500000'),
      renewTime: time(renewed),
      leaseTransitions: 3,
      ...given.spec,
    },
  };
}

/** The operator's view of the namespace `billing` after the watch has delivered these Pods. */
export function known(...pods: readonly ObservedPod[]): KnownPods {
  const index = new PodStore();
  for (const one of pods) index.update(one);
  return index.known('billing');
}

export function verdictOnLeader(
  lease: Lease,
  pods: KnownPods,
  seenAt?: string,
  patterns = holderPatterns(),
): TermVerdict | undefined {
  return verdictOnTerm(lease, { known: pods, patterns, isOptedIn: true, serverTime: at(seenAt) });
}

/**
 * Returns the evidence from the Pods' statuses that the leader is dead, or undefined if there is none. The check runs
 * at 12:00, long after the container terminated.
 */
export function proofOfTerm(
  lease: Lease,
  pods: readonly ObservedPod[] | KnownPods = [pod()],
  patterns?: readonly RegExp[],
): TermEnd | undefined {
  const all = 'isPresent' in pods ? pods : known(...pods);
  const verdict = verdictOnLeader(lease, all, '12:00:00', patterns);
  return verdict?.kind === 'dead' ? verdict.proof : undefined;
}
