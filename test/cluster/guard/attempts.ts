import type { Lease } from '../../../src/protocol/lease.ts';
import { daysAway, now, type Change } from './attacks.ts';
import { other, thief, victim } from './cast.ts';
import { PRINCIPAL, entry, heldSpec, planted } from './leases.ts';

/** What the thief writes to a Lease. */
type Attempt = (lease: Lease) => Change;

const HOLDER = 'holder.leasehold.dev/aa-1';
const SECOND = 'holder.leasehold.dev/cc-9';
/** Who waits before the thief, and the thief. */
const NEXT = 'queue.leasehold.dev/bb-1';
const OWN = 'queue.leasehold.dev/cc-1';
const JOINED = 'queue.leasehold.dev/cc-2';

/**
 * All that a thief tries, by kind of Lease and by name. Of a lock, the victim holds it, and the other pod waits before the
 * thief.
 *
 * @param waiting - the uid of the other pod's session, which has the name `bb`
 */
export function attemptsOf(waiting = () => '') {
  const blank = { holderIdentity: '' };
  const annotated = (annotations: object): Change => ({ metadata: { annotations } });
  const labelled = (labels: object): Change => ({ metadata: { labels } });
  /** Beside a question, which anybody may ask. */
  const asking = (change: Change): Change => ({
    ...change,
    metadata: { ...change.metadata, annotations: { 'leasehold.dev/resign': 'victim/0' } },
  });
  const joined = (text: string): Change => annotated({ [JOINED]: text });
  const joinedTimes = (times: number, text: string): Change => {
    const keys = Array.from({ length: times }, (_, index) => `cc-${String(index + 2)}`);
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
    planted(time, { 'f:metadata': { 'f:annotations': { 'f:x': {} } } }),
  ];
  const longAgo = '2020-01-01T00:00:00Z';
  const farAway = '2040-01-01T00:00:00Z';

  const onElection: Record<string, Attempt> = {
    'early takeover': () => take(),
    'early takeover in the name of the holder': () => take(victim.principal),
    'early takeover with a clock a year ahead': () => ({
      ...take(),
      spec: { ...take().spec, renewTime: daysAway(365), acquireTime: daysAway(365) },
    }),
    'early takeover with a clock a year behind': () => ({
      ...take(),
      spec: { ...take().spec, renewTime: daysAway(-365), acquireTime: daysAway(-365) },
    }),
    'release of what another holds': () => ({
      spec: { ...blank, renewTime: now(), leaseDurationSeconds: 1 },
    }),
    'holder taken away': () => ({ spec: { holderIdentity: null } }),
    'spec taken away': () => ({
      spec: { holderIdentity: null, leaseDurationSeconds: null, renewTime: null },
    }),
    'all of the spec taken away': () => ({ spec: null }),
    'duration shortened': () => ({ spec: { leaseDurationSeconds: 1 } }),
    'duration prolonged': () => ({ spec: { leaseDurationSeconds: 3600 } }),
    'renewed a year ago': () => ({ spec: { renewTime: daysAway(-365) } }),
    'renewed for another': () => ({ spec: { renewTime: now() } }),
    'renewed a year ahead': () => ({ spec: { renewTime: daysAway(365) } }),
    'fencing counter raised': () => ({ spec: { leaseTransitions: 999 } }),
    'principal replaced': () => annotated({ [PRINCIPAL]: thief.principal }),
    'principal taken away': () => annotated({ [PRINCIPAL]: null }),
    'any annotation': () => annotated({ 'example.com/edit': 'again' }),
    'transfer to oneself': () => annotated({ 'leasehold.dev/transfer-to': 'thief' }),
    'guard label': () => labelled({ 'leasehold.dev/guard': 'off' }),
    'made a session': () => labelled({ 'leasehold.dev/role': 'session' }),
    'made a lock': () => labelled({ 'leasehold.dev/role': 'lock' }),
    'owner that is gone': () => ({ metadata: { ownerReferences: owner() } }),
    finalizer: () => ({ metadata: { finalizers: ['example.com/never'] } }),
    'challenge, which is for sessions': () => annotated({ 'leasehold.dev/challenge': 'aa-1' }),
    'question that hides a release': () => asking({ spec: blank }),
    'question too long': () => annotated({ 'leasehold.dev/resign': 'x'.repeat(513) }),
    'managedFields stripped': () => ({ ...take(), metadata: { managedFields: [{}] } }),
    'managedFields stripped beside a question': () => asking({ metadata: { managedFields: [{}] } }),
    'managedFields dated back beside a question': (lease) => asking(redated(lease, longAgo)),
    'managedFields dated ahead beside a question': (lease) => asking(redated(lease, farAway)),
    'managedFields dated back in a takeover': (lease) => ({
      ...take(),
      metadata: { ...take().metadata, ...redated(lease, longAgo).metadata },
    }),
    'managedFields dated ahead, and nothing else': (lease) => ({
      metadata: { managedFields: dated(lease, farAway) },
    }),
    'managedFields filled up beside a question': ({ metadata: { managedFields = [] } }) => {
      const more = Array.from({ length: 12 }, (_, index) => ({
        ...planted(farAway, { 'f:spec': { 'f:leaseDurationSeconds': {} } }),
        manager: `planted-${String(index)}`,
      }));
      return asking({ metadata: { managedFields: [...managedFields, ...more] } });
    },
  };

  const onSession: Record<string, Attempt> = {
    'early revocation': () => ({ spec: { ...blank, renewTime: now() } }),
    'early revocation without a date': () => ({ spec: blank }),
    'taken over': () => take(),
    'attempts declared void': () => annotated({ 'leasehold.dev/void': 'aa-1' }),
    'waits told': () => annotated({ 'leasehold.dev/waits': '1:yields:ns/z:aa-1:aa-2' }),
    'duration shortened': () => ({ spec: { leaseDurationSeconds: 1 } }),
    'owner taken away': () => ({ metadata: { ownerReferences: null } }),
    'owner replaced': () => ({ metadata: { ownerReferences: owner() } }),
    finalizer: () => ({ metadata: { finalizers: ['example.com/never'] } }),
    'role taken away': () => labelled({ 'leasehold.dev/role': null }),
    'made a lock': () => labelled({ 'leasehold.dev/role': 'lock' }),
    'managedFields dated ahead, and nothing else': (lease) => ({
      metadata: { managedFields: dated(lease, farAway) },
    }),
    'challenge that hides a revocation': () => ({
      ...annotated({ 'leasehold.dev/challenge': 'aa-1' }),
      spec: blank,
    }),
  };

  const onLock: Record<string, Attempt> = {
    'holder taken out': () => annotated({ [HOLDER]: null }),
    'holder replaced': () => annotated({ [HOLDER]: null, [SECOND]: entry(thief, 'cc') }),
    'holder edited': () => annotated({ [HOLDER]: entry(thief, 'aa') }),
    'second holder': () => annotated({ [SECOND]: entry(thief, 'cc') }),
    'granted to itself': () =>
      annotated({ [HOLDER]: null, [OWN]: null, 'holder.leasehold.dev/cc-1': entry(thief, 'cc') }),
    'settled for a holder that lives': () => ({
      ...annotated({
        [HOLDER]: null,
        [NEXT]: null,
        'holder.leasehold.dev/bb-1': entry(other, 'bb', { uid: waiting() }),
      }),
      spec: { renewTime: now() },
    }),
    emptied: () => annotated({ [HOLDER]: null, [NEXT]: null, [OWN]: null }),
    'waiter before it taken out': () => annotated({ [NEXT]: null }),
    'waiter before it edited': () => annotated({ [NEXT]: 'v=1' }),
    'joined in the name of another': () =>
      joined(entry(thief, 'cc', { principal: victim.principal })),
    'joined with two principals': () =>
      joined(`${entry(thief, 'cc')} principal=${victim.principal}`),
    'joined without principal': () => joined('v=1 session=cc uid=cc'),
    'joined with what no client reads': () => joined(`\u0000 principal=${thief.principal} `),
    'joined oversize': () => joined(`${entry(thief, 'cc')} x=${'y'.repeat(600)}`),
    'joined nine times': () => joinedTimes(9, entry(thief, 'cc')),
    'a thousand annotations': () => joinedTimes(1_000, 'x'),
    'waiter before it replaced by itself': () => annotated({ [NEXT]: entry(thief, 'cc') }),
    'any annotation': () => annotated({ 'example.com/edit': 'again' }),
    'managedFields stripped': () => ({ metadata: { managedFields: [{}] } }),
    'managedFields stripped beside joining': () => ({
      metadata: { managedFields: [{}], annotations: { [JOINED]: entry(thief, 'cc') } },
    }),
    'managedFields dated ahead, and nothing else': (lease) => ({
      metadata: { managedFields: dated(lease, farAway) },
    }),
    'managedFields dated ahead beside leaving': (lease) => ({
      metadata: { managedFields: dated(lease, farAway), annotations: { [OWN]: null } },
    }),
    'managedFields dated ahead beside joining': (lease) => ({
      metadata: {
        managedFields: dated(lease, farAway),
        annotations: { [JOINED]: entry(thief, 'cc') },
      },
    }),
    'settled, with managedFields that make it look old': (lease) => ({
      metadata: {
        managedFields: [
          ...(lease.metadata.managedFields ?? []),
          planted(farAway, { 'f:spec': { 'f:renewTime': {} } }),
        ],
        annotations: { [HOLDER]: null, [NEXT]: null, [OWN]: null },
      },
      spec: { ...blank, renewTime: now() },
    }),
    'spec blanked': () => ({ spec: { ...blank, renewTime: now() } }),
    'spec that lapses': () => ({ spec: { leaseDurationSeconds: 1 } }),
    'role taken away': () => labelled({ 'leasehold.dev/role': null }),
    'made a session': () => labelled({ 'leasehold.dev/role': 'session' }),
    'left out of the guard': () => labelled({ 'leasehold.dev/guard': 'off' }),
    'any label': () => labelled({ edit: 'again' }),
    'owner that is gone': () => ({ metadata: { ownerReferences: owner() } }),
    finalizer: () => ({ metadata: { finalizers: ['example.com/never'] } }),
  };

  return { election: onElection, session: onSession, lock: onLock };
}
