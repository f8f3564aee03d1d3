import { beforeEach, describe, expect, it } from 'vitest';
import type { Lease } from '../../../src/protocol/lease.ts';
import { holderPatterns } from '../../../src/operator/proofs/holder-identity.ts';
import type { ObservedPod } from '../../../src/operator/cache/observed-pod.ts';
import { PodStore } from '../../../src/operator/cache/pod-store.ts';
import { LARGE_VERSION } from '../../../harness/cluster/large-version.ts';
import {
  isReclaimable,
  type TermEnd,
} from '../../../src/operator/controllers/terms/term-controller.ts';
import {
  UUID,
  ended,
  held,
  pod,
  proofOfTerm as proof,
  restarted,
  running,
  time,
  toldAt,
  verdictOnLeader,
} from './operator-given.ts';
import { failure } from './told.ts';

const alive = { state: running('10:00:00') };

describe('what proves that the leader of any election has ended', () => {
  it.each([
    ['client-go and controller-runtime', `controller-0_${UUID}`],
    ['leasehold', 'controller-0_1f9a3c21'],
    ['cert-manager', 'controller-0-external-cert-manager-controller'],
    ['ingress-nginx, Kyverno and the sidecars of CSI drivers', 'controller-0'],
  ])('is known by the identity that %s writes', (_, holder) => {
    expect(proof(held({ holder }))).toBeDefined();
    expect(proof(held({ holder }), [pod({ statuses: { main: alive } })])).toBeUndefined();
  });

  it('is found by the name of a Pod in the network of its node', () => {
    const inNetwork = pod({ spec: { hostNetwork: true } });
    expect(proof(held({ holder: 'controller-0' }), [inNetwork])).toBeDefined();
  });

  it('is found by the hostname that the kubelet gives to a Pod', () => {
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

  it('is the end of the container that the Lease or the Pod names', () => {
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

  it('counts a renewal in the second of the end for one before it, if the identity is unique', () => {
    expect(proof(held({ renewed: '11:30:00.900000' }))).toBeDefined();
    expect(proof(held({ renewed: '11:30:01.000000' }))).toBeUndefined();
  });

  it('is the end before the restart, as the next process has another identity', () => {
    expect(proof(held(), [restarted])).toBeDefined();
    expect(proof(held({ acquired: '11:30:00.100000' }), [restarted])).toBeUndefined();
    const later = { acquired: '11:30:05.000000', renewed: '11:30:05.000000' };
    expect(proof(held(later), [restarted])).toBeUndefined();
  });

  it('is of the Pod that was there at the last renewal, not of the next one of its name', () => {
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

describe('what proves nothing about a leader', () => {
  const elected = held({ holder: `elected_${UUID}` });
  const cases: Readonly<Record<string, [Lease, ObservedPod[]]>> = {
    'a missing Pod': [held(), []],
    'the end of the container that the Pod names, if programs in others rely on the leader': [
      held({ annotations: { 'leasehold.dev/container': '*' } }),
      [pod({ metadata: { annotations: { 'leasehold.dev/container': 'main' } } })],
    ],
    'two Pods of that hostname': [
      elected,
      ['a', 'b'].map((uid) => pod({ metadata: { name: uid, uid }, spec: { hostname: 'elected' } })),
    ],
    'a Pod of that name in another namespace, too': [
      held(),
      [pod(), pod({ metadata: { namespace: 'shop', uid: 'namesake' } })],
    ],
    'another Pod that was given its name as hostname': [
      held(),
      [
        pod(),
        pod({ metadata: { name: 'b', uid: 'b' }, spec: { hostnameOverride: 'controller-0' } }),
      ],
    ],
    'the hostname of a node': [
      held({ holder: `node-1_${UUID}` }),
      [pod({ metadata: { name: 'node-1' } })],
    ],
    'the hostname of a Pod that has that of its node': [
      elected,
      [pod({ spec: { hostNetwork: true, hostname: 'elected' } })],
    ],
    'a term that began in the second of the end': [
      held({ acquired: '11:30:00.000000', renewed: '11:30:00.000000' }),
      [pod()],
    ],
    'a term that began before the container': [held({ acquired: '09:59:59.000000' }), [pod()]],
    'a renewal before the term began': [held({ renewed: '10:59:00.000000' }), [pod()]],
    'a renewal after the end': [held({ renewed: '11:31:00.000000' }), [pod()]],
    'a term without times': [held({ spec: { acquireTime: null } }), [pod()]],
    'a term that was never renewed': [held({ spec: { renewTime: 'soon' } }), [pod()]],
    'an identity that is only a uuid': [held({ holder: UUID }), [pod()]],
    'a part that is not unique': [held({ holder: 'controller-0_1' }), [pod()]],
    'an identity of a thousand characters': [held({ holder: 'x'.repeat(1_000) }), [pod()]],
    'a Pod in another namespace': [held(), [pod({ metadata: { namespace: 'shop' } })]],
  };

  it.each(Object.entries(cases))('%s', (_, [lease, pods]) => {
    expect(proof(lease, pods)).toBeUndefined();
  });
});

describe('a name that the next process has too', () => {
  const holder = 'controller-0';

  it('needs a renewal before the second of the end', () => {
    expect(proof(held({ holder, renewed: '11:29:59.999999' }))).toBeDefined();
    expect(proof(held({ holder, renewed: '11:30:00.000000' }))).toBeUndefined();
    const stored = '11:30:00';
    expect(proof(held({ holder, renewed: '11:29:59.999999', stored }))).toBeUndefined();
  });

  it.each([
    ['the uid of the Pod', `controller-0_${UUID}`, UUID],
    ['the uid of the Pod in capitals', `controller-0_${UUID}`, UUID.toUpperCase()],
    ['the beginning of the uid', `controller-0_${UUID.slice(0, 8)}`, UUID],
  ])('is also what has %s for its unique part', (_, identity, uid) => {
    const again = { ...restarted, uid };
    // The next process has gone on with the term of the one before.
    expect(proof(held({ holder: identity, renewed: '11:30:00.900000' }), [again])).toBeUndefined();
    expect(proof(held({ holder: identity }), [again])).toBeDefined();
  });

  it('is also what a pattern of your own takes for unique, and is of the Pod', () => {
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

  it('is not the old term that the next process goes on with', () => {
    // It keeps the time at which the term began.
    expect(proof(held({ holder, renewed: '11:30:01.200000' }), [restarted])).toBeUndefined();
    expect(proof(held({ holder }), [restarted])).toBeDefined();
  });

  it('may be that of a Pod elsewhere once its own is gone', () => {
    const index = new PodStore();
    vanish(index, pod());
    expect(proof(held({ holder }), index.known('billing'))).toBeUndefined();
    expect(proof(held(), index.known('billing'))).toBeDefined();
  });
});

it('orders the states of a Pod exactly at 19-digit resourceVersions', () => {
  const index = new PodStore();
  const at = (offset: bigint) => ({ ...pod(), resourceVersion: String(LARGE_VERSION + offset) });
  index.update(at(0n));
  index.updateFromResponse(at(2n));
  index.updateFromResponse(at(1n));
  expect(index.get(pod().uid)?.resourceVersion).toBe(at(2n).resourceVersion);
});

describe('a sidecar that ended before the leader', () => {
  const sidecar = { state: ended('11:20:00') };
  const statuses = { sidecar, main: { state: ended() } };

  it('is over, and does not stop the release of a term that only one process can have', () => {
    expect(proof(held(), [pod({ statuses })])).toMatchObject({ container: 'main' });
    expect(proof(held({ renewed: '11:30:01.000000' }), [pod({ statuses })])).toBeUndefined();
    expect(proof(held(), [pod({ statuses: { sidecar, main: alive } })])).toBeUndefined();
    const runsAgain = { state: running('11:20:01'), lastState: ended('11:20:00') };
    expect(proof(held(), [pod({ statuses: { ...statuses, sidecar: runsAgain } })])).toBeDefined();
  });

  it('does stop it where the next process has that name, too', () => {
    expect(proof(held({ holder: 'controller-0' }), [pod({ statuses })])).toBeUndefined();
  });
});

describe('clocks that do not agree about a term', () => {
  /** The watch tells of the end, which the server has stored at this time, and again later. */
  const heard = (storedAt: string, finish?: string): ReturnType<PodStore['known']> => {
    const index = new PodStore();
    index.update(pod({ statuses: { main: alive } }));
    const main = { state: ended(finish) };
    for (const at of [storedAt, '11:50:00']) {
      index.update(pod({ statuses: { main }, metadata: toldAt(at) }));
    }
    return index.known('billing');
  };

  it('need no silence for an end that was heard when it was reported', () => {
    const dead = { kind: 'dead', isHeard: true };
    expect(verdictOnLeader(held(), heard('11:30:00'))).toMatchObject(dead);
    const named = held({ holder: 'controller-0' });
    expect(verdictOnLeader(named, heard('11:30:00'))).toMatchObject(dead);
    expect(verdictOnLeader(held(), heard('11:29:58'))).toBeUndefined();
  });

  it('are asked for silence otherwise', () => {
    const index = new PodStore();
    const told = pod({ metadata: toldAt('11:30:00') });
    index.replace([pod({ statuses: { main: alive } })], undefined);
    expect(verdictOnLeader(held(), index.known('billing', [told]))).toBeUndefined();
    index.replace([told], undefined);
    const known = index.known('billing');
    expect(verdictOnLeader(held(), known)).toBeUndefined();
    const early = { kind: 'early', wait: 6_500 };
    expect(verdictOnLeader(held(), known, '11:30:00')).toMatchObject(early);
    const dead = { kind: 'dead', isHeard: false };
    expect(verdictOnLeader(held(), known, '11:30:06')).toMatchObject(dead);
    const undated = held({ spec: { leaseDurationSeconds: null } });
    expect(verdictOnLeader(undated, known, '12:00:00')).toBeUndefined();
  });

  it('are seen at the last renewal, and at the end', () => {
    for (const stored of ['11:29:56', '11:30:01']) {
      const verdict = verdictOnLeader(held({ stored }), heard('11:30:00'));
      expect(verdict).toMatchObject({ kind: 'doubtful', why: 'renewal' });
    }
    const ahead = verdictOnLeader(held(), heard('11:30:00', '11:40:00'), '11:30:10');
    expect(ahead).toMatchObject({ kind: 'doubtful', why: 'end' });
  });
});

describe('a Pod that was deleted by force', () => {
  /** More than are remembered. */
  const MANY = 1_100;
  const successor = pod({ metadata: { uid: 'second' } });
  const lease = held({ acquired: '11:10:00.500000' });
  const first = (statuses: Readonly<Record<string, object>>): ObservedPod =>
    pod({ metadata: { uid: 'first' }, statuses });
  let index: PodStore;

  beforeEach(() => {
    index = new PodStore();
  });

  /** Pods of a Job, whose container ran until the kubelet reported its end, or was never heard of again. */
  function vanishMany(state: object): void {
    for (let at = 0; at < MANY; at += 1) {
      const name = `job-${String(at)}`;
      vanish(index, pod({ metadata: { name, uid: name }, statuses: { main: { state } } }));
    }
  }

  it.each([
    ['whose container had restarted', restarted],
    ['whose sidecar had ended', first({ main: alive, sidecar: { state: ended() } })],
    [
      'whose container was lost from sight',
      first({
        main: {
          state: ended('11:40:00', { reason: 'ContainerStatusUnknown' }),
          lastState: ended(),
        },
      }),
    ],
  ])('and %s is not forgotten for Pods that end as usual', (_, one) => {
    index.update(successor);
    expect(proof(lease, index.known('billing'))).toBeDefined();
    vanish(index, one);
    expect(proof(lease, index.known('billing'))).toBeUndefined();
    vanishMany(ended());
    expect(proof(lease, index.known('billing'))).toBeUndefined();
  });

  it('is known by its name after many others that may live, too', () => {
    index.update(successor);
    vanish(index, first({ main: alive }));
    vanishMany(running('10:00:00'));
    expect(proof(lease, index.known('billing'))).toBeUndefined();
  });

  it('still counts for what it has told of the ends of its containers', () => {
    vanish(index, restarted);
    expect(index.find(restarted.uid)?.containers[0]?.terminations).toHaveLength(1);
    expect(index.namespacesWithTerminations()).toEqual(new Set(['billing']));
  });
});

function vanish(index: PodStore, one: ObservedPod): void {
  index.update(one);
  index.delete(one);
}

describe('which Leases may be released', () => {
  const labelled = (value: string): Lease => held({ labels: { 'leasehold.dev/reclaim': value } });

  it('are held elections that are opted in, by themselves or by their namespace', () => {
    expect(isReclaimable(held(), false)).toBe(false);
    expect(isReclaimable(held(), true)).toBe(true);
    expect(isReclaimable(labelled('enabled'), false)).toBe(true);
    expect(isReclaimable(labelled('disabled'), true)).toBe(false);
    expect(isReclaimable(labelled('yes'), false)).toBe(false);
  });

  it('are none of leasehold, none that are free, no heartbeats, and none whose leader the API server picks', () => {
    for (const role of ['lock', 'session', 'state', 'other']) {
      expect(isReclaimable(held({ labels: { 'leasehold.dev/role': role } }), true)).toBe(false);
    }
    for (const spec of [
      { holderIdentity: '' },
      { holderIdentity: null },
      { leaseTransitions: undefined },
      { strategy: 'OldestEmulationVersion', preferredHolder: 'controller-1' },
    ]) {
      expect(isReclaimable(held({ spec }), true)).toBe(false);
    }
  });
});

it.each(['(?<pod>', 'no-group', '(?<host>.+)'])('refuses the pattern of holders %s', (source) => {
  expect(() => holderPatterns([source])).toThrow(failure('INVALID_ARGUMENT'));
});
