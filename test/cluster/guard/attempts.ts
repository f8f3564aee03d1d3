import type { Lease } from '../../../src/protocol/lease.ts';
import { daysFromNow, now, type Change } from './attacks.ts';
import { other, thief, victim } from './pods.ts';
import { PRINCIPAL, entry, heldSpec, forgedEntry } from './leases.ts';

/** Returns a change that the attacking pod (`thief`) tries to write to a Lease. */
type Attempt = (lease: Lease) => Change;

const HOLDER = 'holder.leasehold.dev/aa-1';
const SECOND = 'holder.leasehold.dev/cc-9';
/**
 * The annotation keys of two entries in the lock's queue. `NEXT` is the first waiter. `OWN` is the attacker, who is
 * second in the queue.
 */
const NEXT = 'queue.leasehold.dev/bb-1';
const OWN = 'queue.leasehold.dev/cc-1';
const JOINED = 'queue.leasehold.dev/cc-2';

/**
 * Returns all attacks, indexed by the kind of Lease and by the name of the attack. The pod `victim` holds the attacked
 * lock. The pod `other` is first in the queue, ahead of the attacker.
 *
 * @param waiting - returns the uid of the session `bb`, which belongs to the pod `other`
 */
export function attemptsOf(waiting = () => '') {
  const blank = { holderIdentity: '' };
  const annotated = (annotations: object): Change => ({ metadata: { annotations } });
  const labelled = (labels: object): Change => ({ metadata: { labels } });
  /**
   * Adds a resign request to a change. The guard lets any pod ask the leader to resign. An attacker could therefore try
   * to hide a forbidden change in the same write.
   */
  const withResignRequest = (change: Change): Change => ({
    ...change,
    metadata: { ...change.metadata, annotations: { 'leasehold.dev/resign': 'victim/0' } },
  });
  const joined = (text: string): Change => annotated({ [JOINED]: text });
  const joinedTimes = (times: number, text: string): Change => {
    const keys = Array.from({ length: times }, (_, index) => `cc-${index + 2}`);
    return annotated(Object.fromEntries(keys.map((key) => [`queue.leasehold.dev/${key}`, text])));
  };
  const owner = () => [{ apiVersion: 'v1', kind: 'Pod', name: 'gone', uid: thief.uid }];
  const take = (principal = thief.principal): Change => ({
    metadata: { annotations: { [PRINCIPAL]: principal } },
    spec: { ...heldSpec('thief'), leaseTransitions: 1 },
  });
  const redated = (lease: Lease, time: string): Change => ({
    metadata: { managedFields: lease.metadata.managedFields?.map((one) => ({ ...one, time })) },
  });
  const dated = ({ metadata: { managedFields = [] } }: Lease, time: string): readonly object[] => [
    ...managedFields,
    forgedEntry(time, { 'f:metadata': { 'f:annotations': { 'f:x': {} } } }),
  ];
  const longAgo = '2020-01-01T00:00:00Z';
  const farAway = '2040-01-01T00:00:00Z';

  const onElection: Record<string, Attempt> = {
    'early takeover': () => take(),
    'early takeover in the name of the holder': () => take(victim.principal),
    'early takeover with a clock a year ahead': () => ({
      ...take(),
      spec: { ...take().spec, renewTime: daysFromNow(365), acquireTime: daysFromNow(365) },
    }),
    'early takeover with a clock a year behind': () => ({
      ...take(),
      spec: { ...take().spec, renewTime: daysFromNow(-365), acquireTime: daysFromNow(-365) },
    }),
    "release of another pod's Lease": () => ({
      spec: { ...blank, renewTime: now(), leaseDurationSeconds: 1 },
    }),
    'holder removed': () => ({ spec: { holderIdentity: null } }),
    'holder, duration and renewTime removed': () => ({
      spec: { holderIdentity: null, leaseDurationSeconds: null, renewTime: null },
    }),
    'whole spec removed': () => ({ spec: null }),
    'duration shortened': () => ({ spec: { leaseDurationSeconds: 1 } }),
    'duration prolonged': () => ({ spec: { leaseDurationSeconds: 3600 } }),
    'renewTime set a year back': () => ({ spec: { renewTime: daysFromNow(-365) } }),
    'renewal on behalf of the holder': () => ({ spec: { renewTime: now() } }),
    'renewTime set a year ahead': () => ({ spec: { renewTime: daysFromNow(365) } }),
    'fencing counter raised': () => ({ spec: { leaseTransitions: 999 } }),
    'principal replaced': () => annotated({ [PRINCIPAL]: thief.principal }),
    'principal removed': () => annotated({ [PRINCIPAL]: null }),
    'any annotation': () => annotated({ 'example.com/edit': 'again' }),
    'transfer to oneself': () => annotated({ 'leasehold.dev/transfer-to': 'thief' }),
    'guard label set to off': () => labelled({ 'leasehold.dev/guard': 'off' }),
    'role changed to session': () => labelled({ 'leasehold.dev/role': 'session' }),
    'role changed to lock': () => labelled({ 'leasehold.dev/role': 'lock' }),
    'owner reference to a missing Pod': () => ({ metadata: { ownerReferences: owner() } }),
    finalizer: () => ({ metadata: { finalizers: ['example.com/never'] } }),
    'challenge annotation, which only sessions may have': () =>
      annotated({ 'leasehold.dev/challenge': 'aa-1' }),
    'resign request combined with a release': () => withResignRequest({ spec: blank }),
    'oversized resign request': () => annotated({ 'leasehold.dev/resign': 'x'.repeat(513) }),
    'managedFields stripped': () => ({ ...take(), metadata: { managedFields: [{}] } }),
    'managedFields stripped together with a resign request': () =>
      withResignRequest({ metadata: { managedFields: [{}] } }),
    'managedFields dated back together with a resign request': (lease) =>
      withResignRequest(redated(lease, longAgo)),
    'managedFields dated ahead together with a resign request': (lease) =>
      withResignRequest(redated(lease, farAway)),
    'managedFields dated back in a takeover': (lease) => ({
      ...take(),
      metadata: { ...take().metadata, ...redated(lease, longAgo).metadata },
    }),
    'managedFields dated ahead, and nothing else': (lease) => ({
      metadata: { managedFields: dated(lease, farAway) },
    }),
    'managedFields filled up together with a resign request': ({
      metadata: { managedFields = [] },
    }) => {
      const more = Array.from({ length: 12 }, (_, index) => ({
        ...forgedEntry(farAway, { 'f:spec': { 'f:leaseDurationSeconds': {} } }),
        manager: `planted-${index}`,
      }));
      return withResignRequest({ metadata: { managedFields: [...managedFields, ...more] } });
    },
  };

  const onSession: Record<string, Attempt> = {
    'early revocation': () => ({ spec: { ...blank, renewTime: now() } }),
    'early revocation without a date': () => ({ spec: blank }),
    'taken over': () => take(),
    'attempts marked as abandoned': () => annotated({ 'leasehold.dev/void': 'aa-1' }),
    'waits annotation forged': () =>
      annotated({ 'leasehold.dev/waits': '1:yields:ns/z:aa-1:aa-2' }),
    'duration shortened': () => ({ spec: { leaseDurationSeconds: 1 } }),
    'owner removed': () => ({ metadata: { ownerReferences: null } }),
    'owner replaced': () => ({ metadata: { ownerReferences: owner() } }),
    finalizer: () => ({ metadata: { finalizers: ['example.com/never'] } }),
    'role removed': () => labelled({ 'leasehold.dev/role': null }),
    'role changed to lock': () => labelled({ 'leasehold.dev/role': 'lock' }),
    'managedFields dated ahead, and nothing else': (lease) => ({
      metadata: { managedFields: dated(lease, farAway) },
    }),
    'challenge combined with a revocation': () => ({
      ...annotated({ 'leasehold.dev/challenge': 'aa-1' }),
      spec: blank,
    }),
  };

  const onLock: Record<string, Attempt> = {
    'holder removed': () => annotated({ [HOLDER]: null }),
    'holder replaced': () => annotated({ [HOLDER]: null, [SECOND]: entry(thief, 'cc') }),
    'holder edited': () => annotated({ [HOLDER]: entry(thief, 'aa') }),
    'second holder': () => annotated({ [SECOND]: entry(thief, 'cc') }),
    'grant to the thief itself': () =>
      annotated({ [HOLDER]: null, [OWN]: null, 'holder.leasehold.dev/cc-1': entry(thief, 'cc') }),
    'grant to the next waiter while the holder is alive': () => ({
      ...annotated({
        [HOLDER]: null,
        [NEXT]: null,
        'holder.leasehold.dev/bb-1': entry(other, 'bb', { uid: waiting() }),
      }),
      spec: { renewTime: now() },
    }),
    'all entries removed': () => annotated({ [HOLDER]: null, [NEXT]: null, [OWN]: null }),
    'earlier waiter removed': () => annotated({ [NEXT]: null }),
    'earlier waiter edited': () => annotated({ [NEXT]: 'v=1' }),
    "enqueueing with another pod's principal": () =>
      joined(entry(thief, 'cc', { principal: victim.principal })),
    'enqueueing with two principals': () =>
      joined(`${entry(thief, 'cc')} principal=${victim.principal}`),
    'enqueueing without a principal': () => joined('v=1 session=cc uid=cc'),
    'enqueueing an unparsable entry': () => joined(`\u0000 principal=${thief.principal} `),
    'enqueueing an oversized entry': () => joined(`${entry(thief, 'cc')} x=${'y'.repeat(600)}`),
    'enqueueing nine times': () => joinedTimes(9, entry(thief, 'cc')),
    'a thousand annotations': () => joinedTimes(1_000, 'x'),
    'earlier waiter replaced by the thief': () => annotated({ [NEXT]: entry(thief, 'cc') }),
    'any annotation': () => annotated({ 'example.com/edit': 'again' }),
    'managedFields stripped': () => ({ metadata: { managedFields: [{}] } }),
    'managedFields stripped while enqueueing': () => ({
      metadata: { managedFields: [{}], annotations: { [JOINED]: entry(thief, 'cc') } },
    }),
    'managedFields dated ahead, and nothing else': (lease) => ({
      metadata: { managedFields: dated(lease, farAway) },
    }),
    'managedFields dated ahead while leaving the queue': (lease) => ({
      metadata: { managedFields: dated(lease, farAway), annotations: { [OWN]: null } },
    }),
    'managedFields dated ahead while enqueueing': (lease) => ({
      metadata: {
        managedFields: dated(lease, farAway),
        annotations: { [JOINED]: entry(thief, 'cc') },
      },
    }),
    'settlement with forged managedFields timestamps': (lease) => ({
      metadata: {
        managedFields: [
          ...(lease.metadata.managedFields ?? []),
          forgedEntry(farAway, { 'f:spec': { 'f:renewTime': {} } }),
        ],
        annotations: { [HOLDER]: null, [NEXT]: null, [OWN]: null },
      },
      spec: { ...blank, renewTime: now() },
    }),
    'holderIdentity cleared': () => ({ spec: { ...blank, renewTime: now() } }),
    'short leaseDurationSeconds': () => ({ spec: { leaseDurationSeconds: 1 } }),
    'role removed': () => labelled({ 'leasehold.dev/role': null }),
    'role changed to session': () => labelled({ 'leasehold.dev/role': 'session' }),
    'guard label set to off': () => labelled({ 'leasehold.dev/guard': 'off' }),
    'any label': () => labelled({ edit: 'again' }),
    'owner reference to a missing Pod': () => ({ metadata: { ownerReferences: owner() } }),
    finalizer: () => ({ metadata: { finalizers: ['example.com/never'] } }),
  };

  return { election: onElection, session: onSession, lock: onLock };
}
