import { beforeEach, describe, expect, it } from 'vitest';
import type { Lease } from '../../../src/protocol/lease.ts';
import { holderPatterns } from '../../../src/operator/proofs/holder-identity.ts';
import type { ObservedPod } from '../../../src/protocol/observed-pod.ts';
import { PodStore } from '../../../src/operator/cache/pod-store.ts';
import { LARGE_VERSION } from '../../../harness/cluster/large-version.ts';
import { isReclaimable } from '../../../src/operator/controllers/terms/reclaim-policy.ts';
import type { TermEnd } from '../../../src/operator/proofs/term-end.ts';
import {
  UUID,
  ended,
  held,
  pod,
  proofOfTerm as proof,
  restarted,
  running,
  time,
  statusStoredAt,
  verdictOnLeader,
} from './operator-fixtures.ts';
import { failure } from '../support/diagnostics.ts';

const alive = { state: running('10:00:00') };

describe('the proof that a leader is dead', () => {
  it.each([
    ['client-go and controller-runtime', `controller-0_${UUID}`],
    ['leasehold', 'controller-0_1f9a3c21'],
    ['cert-manager', 'controller-0-external-cert-manager-controller'],
    ['ingress-nginx, Kyverno and the sidecars of CSI drivers', 'controller-0'],
  ])('recognizes the identity format of %s', (_, holder) => {
    expect(proof(held({ holder }))).toBeDefined();
    expect(proof(held({ holder }), [pod({ statuses: { main: alive } })])).toBeUndefined();
  });

  it('matches a Pod with hostNetwork by its name', () => {
    const inNetwork = pod({ spec: { hostNetwork: true } });
    expect(proof(held({ holder: 'controller-0' }), [inNetwork])).toBeDefined();
  });

  it('matches a Pod by the hostname that the kubelet gives it', () => {
    const name = `controller-${'x'.repeat(51)}-0`;
    expect(name).toHaveLength(64);
    const holder = `${name.slice(0, 62)}_${UUID}`;
    expect(proof(held({ holder }), [pod({ metadata: { name } })])).toBeDefined();
    const spec = { hostname: 'elected', subdomain: 'shop' };
    const ofDomain = held({ holder: `elected.shop.billing.svc.cluster.local_${UUID}` });
    expect(proof(ofDomain, [pod({ spec: { ...spec, setHostnameAsFQDN: true } })])).toBeDefined();
    expect(proof(ofDomain, [pod({ spec })])).toBeUndefined();
    expect(proof(held({ holder: `elected_${UUID}` }), [pod({ spec })])).toBeDefined();
  });

  it('checks only the container that the leasehold.dev/container annotation of the Lease or Pod names', () => {
    const statuses = { main: { state: ended() }, proxy: alive };
    expect(proof(held(), [pod({ statuses })])).toBeUndefined();
    const annotations = { 'leasehold.dev/container': 'main' };
    expect(proof(held({ annotations }), [pod({ statuses })])).toBeDefined();
    expect(proof(held(), [pod({ statuses, metadata: { annotations } })])).toBeDefined();
    for (const other of ['proxy', 'another']) {
      const lease = held({ annotations: { 'leasehold.dev/container': other } });
      expect(proof(lease, [pod({ statuses })])).toBeUndefined();
    }
  });

  it("accepts a last renewal in the same second as the container's termination, if the identity has a random suffix", () => {
    expect(proof(held({ renewed: '11:30:00.900000' }))).toBeDefined();
    expect(proof(held({ renewed: '11:30:01.000000' }))).toBeUndefined();
  });

  it('can use the lastState of a restarted container, because the restarted process has a different identity', () => {
    expect(proof(held(), [restarted])).toBeDefined();
    expect(proof(held({ acquired: '11:30:00.100000' }), [restarted])).toBeUndefined();
    const later = { acquired: '11:30:05.000000', renewed: '11:30:05.000000' };
    expect(proof(held(later), [restarted])).toBeUndefined();
  });

  it('uses the Pod that existed at the last renewal, not a later Pod with the same name', () => {
    const next = pod({
      metadata: { uid: 'next', creationTimestamp: time('11:30:02') },
      statuses: { main: { state: running('11:30:04') } },
    });
    expect(proof(held(), [pod(), next])).toMatchObject({ podUid: 'pod-uid' });
    expect(proof(held({ stored: '11:30:02' }), [pod(), next])).toBeUndefined();
    const { metadata, ...lease } = held();
    const { managedFields: _, ...undated } = metadata;
    expect(proof({ ...lease, metadata: undated }, [pod(), next])).toBeUndefined();
  });
});

describe('a leader is not proven dead in the case of', () => {
  const elected = held({ holder: `elected_${UUID}` });
  const cases: Readonly<Record<string, [Lease, ObservedPod[]]>> = {
    'a missing Pod': [held(), []],
    'a termination, if programs in other containers rely on the leader': [
      held({ annotations: { 'leasehold.dev/container': '*' } }),
      [pod({ metadata: { annotations: { 'leasehold.dev/container': 'main' } } })],
    ],
    'two Pods with its hostname': [
      elected,
      ['a', 'b'].map((uid) => pod({ metadata: { name: uid, uid }, spec: { hostname: 'elected' } })),
    ],
    'a second Pod with its name in another namespace': [
      held(),
      [pod(), pod({ metadata: { namespace: 'shop', uid: 'namesake' } })],
    ],
    'another Pod that uses its name as the hostname': [
      held(),
      [
        pod(),
        pod({ metadata: { name: 'b', uid: 'b' }, spec: { hostnameOverride: 'controller-0' } }),
      ],
    ],
    'an identity that is the name of a node': [
      held({ holder: `node-1_${UUID}` }),
      [pod({ metadata: { name: 'node-1' } })],
    ],
    'an identity that matches spec.hostname of a Pod with hostNetwork': [
      elected,
      [pod({ spec: { hostNetwork: true, hostname: 'elected' } })],
    ],
    'a term that began in the second of the termination': [
      held({ acquired: '11:30:00.000000', renewed: '11:30:00.000000' }),
      [pod()],
    ],
    'a term that began before the container': [held({ acquired: '09:59:59.000000' }), [pod()]],
    'a renewal before the term began': [held({ renewed: '10:59:00.000000' }), [pod()]],
    'a renewal after the termination': [held({ renewed: '11:31:00.000000' }), [pod()]],
    'a term without times': [held({ spec: { acquireTime: null } }), [pod()]],
    'an invalid renewTime': [held({ spec: { renewTime: 'soon' } }), [pod()]],
    'an identity that is only a uuid': [held({ holder: UUID }), [pod()]],
    'an identity with an unknown suffix': [held({ holder: 'controller-0_1' }), [pod()]],
    'an identity of a thousand characters': [held({ holder: 'x'.repeat(1_000) }), [pod()]],
    'a Pod in another namespace': [held(), [pod({ metadata: { namespace: 'shop' } })]],
  };

  it.each(Object.entries(cases))('%s', (_, [lease, pods]) => {
    expect(proof(lease, pods)).toBeUndefined();
  });
});

describe('a leader with a stable identity (unchanged by a container restart)', () => {
  const holder = 'controller-0';

  it("is considered dead only if the last renewal was in an earlier second than the container's termination", () => {
    expect(proof(held({ holder, renewed: '11:29:59.999999' }))).toBeDefined();
    expect(proof(held({ holder, renewed: '11:30:00.000000' }))).toBeUndefined();
    const stored = '11:30:00';
    expect(proof(held({ holder, renewed: '11:29:59.999999', stored }))).toBeUndefined();
  });

  it.each([
    ['the uid of the Pod', `controller-0_${UUID}`, UUID],
    ['the uid of the Pod in capitals', `controller-0_${UUID}`, UUID.toUpperCase()],
    ['the beginning of the uid', `controller-0_${UUID.slice(0, 8)}`, UUID],
  ])(
    "is recognized as stable if the identity's suffix only looks random but is %s",
    (_, identity, uid) => {
      const again = { ...restarted, uid };
      // This renewal may come from the restarted process, which has the same identity. So the leader is not considered
      // dead.
      expect(
        proof(held({ holder: identity, renewed: '11:30:00.900000' }), [again]),
      ).toBeUndefined();
      expect(proof(held({ holder: identity }), [again])).toBeDefined();
    },
  );

  it('is recognized as stable if the "unique" group of a custom holder pattern matches part of a Pod\'s name or UID', () => {
    const own = holderPatterns(['^(?<pod>.+)/(?<unique>.+)$']);
    const renewed = '11:30:00.900000';
    const unique = (text: string, ...others: ObservedPod[]): TermEnd | undefined =>
      proof(held({ holder: `controller-0/${text}`, renewed }), [restarted, ...others], own);
    expect(unique('a1b2c3')).toBeDefined();
    expect(unique('pod-uid')).toBeUndefined();
    expect(unique('0')).toBeUndefined();
    const namesake = pod({ metadata: { name: 'another', uid: 'a1b2c3' } });
    expect(unique('a1b2c3', namesake)).toBeUndefined();
  });

  it('is not proven dead if the restarted process continues the term', () => {
    // The restarted process keeps the term's `acquireTime`.
    expect(proof(held({ holder, renewed: '11:30:01.200000' }), [restarted])).toBeUndefined();
    expect(proof(held({ holder }), [restarted])).toBeDefined();
  });

  it('is not considered dead after the Pod is deleted, because a replacement Pod may have the same identity', () => {
    const index = new PodStore();
    vanish(index, pod());
    expect(proof(held({ holder }), index.known('billing'))).toBeUndefined();
    expect(proof(held(), index.known('billing'))).toBeDefined();
  });
});

it('compares 19-digit resourceVersions of a Pod exactly', () => {
  const index = new PodStore();
  const at = (offset: bigint) => ({ ...pod(), resourceVersion: String(LARGE_VERSION + offset) });
  index.update(at(0n));
  index.updateFromResponse(at(2n));
  index.updateFromResponse(at(1n));
  expect(index.get(pod().uid)?.resourceVersion).toBe(at(2n).resourceVersion);
});

describe("a sidecar that terminated before the leader's container", () => {
  const sidecar = { state: ended('11:20:00') };
  const statuses = { sidecar, main: { state: ended() } };

  it("does not prevent declaring the leader dead if the leader's identity has a random suffix", () => {
    expect(proof(held(), [pod({ statuses })])).toMatchObject({ container: 'main' });
    expect(proof(held({ renewed: '11:30:01.000000' }), [pod({ statuses })])).toBeUndefined();
    expect(proof(held(), [pod({ statuses: { sidecar, main: alive } })])).toBeUndefined();
    const runsAgain = { state: running('11:20:01'), lastState: ended('11:20:00') };
    expect(proof(held(), [pod({ statuses: { ...statuses, sidecar: runsAgain } })])).toBeDefined();
  });

  it("prevents declaring the leader dead if the leader's identity is only the Pod name", () => {
    expect(proof(held({ holder: 'controller-0' }), [pod({ statuses })])).toBeUndefined();
  });
});

describe('clock checks in the proof that a leader is dead', () => {
  /**
   * Returns the operator's Pod cache after three watch events. First, the container is running. Second, the container
   * has terminated, and the API server stores that status at `storedAt`. Third, the same status is written again at
   * 11:50.
   */
  const observed = (storedAt: string, finish?: string): ReturnType<PodStore['known']> => {
    const index = new PodStore();
    index.update(pod({ statuses: { main: alive } }));
    const main = { state: ended(finish) };
    for (const at of [storedAt, '11:50:00']) {
      index.update(pod({ statuses: { main }, metadata: statusStoredAt(at) }));
    }
    return index.known('billing');
  };

  it("accept a container termination immediately if the operator's watch saw it happen", () => {
    const dead = { kind: 'dead', isObserved: true };
    expect(verdictOnLeader(held(), observed('11:30:00'))).toMatchObject(dead);
    const named = held({ holder: 'controller-0' });
    expect(verdictOnLeader(named, observed('11:30:00'))).toMatchObject(dead);
    expect(verdictOnLeader(held(), observed('11:29:58'))).toBeUndefined();
  });

  it('wait for missed renewals if the operator learned of the termination only from a LIST', () => {
    const index = new PodStore();
    const reported = pod({ metadata: statusStoredAt('11:30:00') });
    index.replace([pod({ statuses: { main: alive } })], undefined);
    expect(verdictOnLeader(held(), index.known('billing', [reported]))).toBeUndefined();
    index.replace([reported], undefined);
    const known = index.known('billing');
    expect(verdictOnLeader(held(), known)).toBeUndefined();
    const early = { kind: 'early', wait: 6_500 };
    expect(verdictOnLeader(held(), known, '11:30:00')).toMatchObject(early);
    const dead = { kind: 'dead', isObserved: false };
    expect(verdictOnLeader(held(), known, '11:30:06')).toMatchObject(dead);
    const undated = held({ spec: { leaseDurationSeconds: null } });
    expect(verdictOnLeader(undated, known, '12:00:00')).toBeUndefined();
  });

  it('detect clock skew at the last renewal and at the termination', () => {
    for (const stored of ['11:29:56', '11:30:01']) {
      const verdict = verdictOnLeader(held({ stored }), observed('11:30:00'));
      expect(verdict).toMatchObject({ kind: 'doubtful', why: 'renewal' });
    }
    const ahead = verdictOnLeader(held(), observed('11:30:00', '11:40:00'), '11:30:10');
    expect(ahead).toMatchObject({ kind: 'doubtful', why: 'end' });
  });
});

describe('a force-deleted Pod', () => {
  /** More deleted Pods than `PodStore` remembers, so that the oldest ones are evicted. */
  const MANY = 1_100;
  const successor = pod({ metadata: { uid: 'second' } });
  const lease = held({ acquired: '11:10:00.500000' });
  const first = (statuses: Readonly<Record<string, object>>): ObservedPod =>
    pod({ metadata: { uid: 'first' }, statuses });
  let index: PodStore;

  beforeEach(() => {
    index = new PodStore();
  });

  /** Adds and deletes many Job Pods whose container has this state. */
  function vanishMany(state: object): void {
    for (let at = 0; at < MANY; at += 1) {
      const name = `job-${at}`;
      vanish(index, pod({ metadata: { name, uid: name }, statuses: { main: { state } } }));
    }
  }

  it.each([
    ['whose container had restarted', restarted],
    ['whose sidecar had ended', first({ main: alive, sidecar: { state: ended() } })],
    [
      'whose container has an unknown status',
      first({
        main: {
          state: ended('11:40:00', { reason: 'ContainerStatusUnknown' }),
          lastState: ended(),
        },
      }),
    ],
  ])('%s still prevents a proof of death after many terminated Pods are deleted', (_, one) => {
    index.update(successor);
    expect(proof(lease, index.known('billing'))).toBeDefined();
    vanish(index, one);
    expect(proof(lease, index.known('billing'))).toBeUndefined();
    vanishMany(ended());
    expect(proof(lease, index.known('billing'))).toBeUndefined();
  });

  it('still prevents a proof of death for its name after many other running Pods are deleted', () => {
    index.update(successor);
    vanish(index, first({ main: alive }));
    vanishMany(running('10:00:00'));
    expect(proof(lease, index.known('billing'))).toBeUndefined();
  });

  it('stays in the Pod cache, together with its earlier container terminations', () => {
    vanish(index, restarted);
    expect(index.find(restarted.uid)?.containers[0]?.terminations).toHaveLength(1);
    expect(index.namespacesWithTerminations()).toEqual(new Set(['billing']));
  });
});

function vanish(index: PodStore, one: ObservedPod): void {
  index.update(one);
  index.delete(one);
}

describe('isReclaimable', () => {
  const labelled = (value: string): Lease => held({ labels: { 'leasehold.dev/reclaim': value } });

  it('accepts an election Lease with a leader, given the opt-in label on the Lease or namespace', () => {
    expect(isReclaimable(held(), 'default')).toBe(false);
    expect(isReclaimable(held(), 'enabled')).toBe(true);
    expect(isReclaimable(labelled('enabled'), 'default')).toBe(true);
    expect(isReclaimable(labelled('disabled'), 'enabled')).toBe(false);
    expect(isReclaimable(labelled('yes'), 'default')).toBe(false);
  });

  it('rejects lock, session and state Leases, Leases without a holder, heartbeat Leases and coordinated elections', () => {
    for (const role of ['lock', 'session', 'state', 'other']) {
      expect(isReclaimable(held({ labels: { 'leasehold.dev/role': role } }), 'enabled')).toBe(
        false,
      );
    }
    for (const spec of [
      { holderIdentity: '' },
      { holderIdentity: null },
      { leaseTransitions: undefined },
      { strategy: 'OldestEmulationVersion', preferredHolder: 'controller-1' },
    ]) {
      expect(isReclaimable(held({ spec }), 'enabled')).toBe(false);
    }
  });
});

it.each(['(?<pod>', 'no-group', '(?<host>.+)'])(
  'rejects the invalid holder pattern %s',
  (source) => {
    expect(() => holderPatterns([source])).toThrow(failure('INVALID_ARGUMENT'));
  },
);
