import { beforeAll, describe, expect, test } from 'vitest';
import { randomHex } from '../../../src/protocol/lease-name.ts';
import { annotated, type Lease } from '../../../src/protocol/lease.ts';
import {
  createdLease,
  enqueuedLease,
  type Newcomer,
} from '../../../src/protocol/pod-lock/enqueue.ts';
import { LOCKING_POD_LABEL, newPodSession } from '../../../src/protocol/pod-lock/entry.ts';
import { isWaiting, lockingPod } from '../../../src/protocol/pod-lock/locking-pod.ts';
import { HOLDER_PREFIX, QUEUE_PREFIX, parseRecord } from '../../../src/protocol/record.ts';
import { settle, settledLease } from '../../../src/protocol/settle.ts';
import type { LeaseResponse, Pod } from '../../../harness/cluster/guarded.ts';
import { attack, daysFromNow, now } from './attacks.ts';
import {
  NEVER_EXPIRES,
  PRINCIPAL,
  create,
  forgedEntry,
  held,
  lock,
  rejectingRule,
  session,
  uniqueName,
} from './leases.ts';
import {
  accepted,
  attempt,
  createLockWith,
  grantTo,
  holderKey,
  patch,
  put,
  queueKey,
} from './lock-entries.ts';
import { guarded, thief, victim } from './pods.ts';
import { expectRejected, rejectsAll } from './refused.ts';

/** Has the verb `settle`, like the operator. */
let settler: Pod;

/** Returns a gated Pod with the longest possible entry. The Pod exists only in memory, because the guard reads no Pods. */
function gatedPod(lockName: string, options: object = {}): Newcomer['pod'] {
  const pod = lockingPod({
    metadata: {
      name: 'p'.repeat(253),
      namespace: 'n'.repeat(63),
      uid: crypto.randomUUID(),
      labels: { 'leasehold.dev/lock': lockName },
      annotations: {
        'leasehold.dev/lock-namespace': guarded.namespace,
        'leasehold.dev/until': 'ready',
        'leasehold.dev/at-most': '596h',
        ...options,
      },
    },
    spec: {
      schedulingGates: [{ name: 'leasehold.dev/lock' }],
      terminationGracePeriodSeconds: NEVER_EXPIRES,
    },
  });
  if (!pod || !isWaiting(pod)) throw new Error('the Pod does not wait for a lock');
  return pod;
}

function podSession(): Lease {
  return newPodSession(gatedPod('any'), randomHex(Math.random), now());
}

/** Returns a Pod whose session does not exist. The guard must protect the Pod's entry without the session. */
function newcomer(lockName = uniqueName('lock'), options: object = {}): Newcomer {
  const missing = { name: podSession().metadata.name, uid: crypto.randomUUID() };
  return { pod: gatedPod(lockName, options), seen: 10n ** 18n, session: missing };
}

export function replace(by: Pod, lease: Lease): Promise<LeaseResponse> {
  return by.send('PUT', lease.metadata.name, lease);
}

function withQueuedPods(locked: Lease, count = 1, options: object = {}): Lease {
  const pods = Array.from({ length: count }, () => newcomer(locked.metadata.name, options));
  return enqueuedLease(parseRecord(locked), pods, now());
}

/** Returns the lock as a client or the operator would settle it. */
export function settled(locked: Lease, leaving?: string): Lease {
  const record = parseRecord(locked);
  const settlement = settle(record, () => false, leaving);
  if (settlement.action !== 'write') throw new Error(`the settlement is ${settlement.action}`);
  return settledLease(record, settlement, now());
}

/** Returns the key and the value of the first Pod's entry with this prefix. */
function podEntry({ metadata }: Lease, prefix: string): [string, string] {
  const found = Object.entries(metadata.annotations ?? {}).find(
    ([key, text]) => key.startsWith(prefix) && text.includes(' pod='),
  );
  if (!found) throw new Error(`no annotation ${prefix}* belongs to a Pod`);
  return found;
}

/** Defines tests for the sessions and entries of Pod locks. They run with and without the guard's mutating policy. */
export function podEntries(): void {
  beforeAll(async () => {
    settler = await guarded.pod('settler', 'settler');
    await guarded.allow('settler', 'settle');
  });
  describe("a Pod's session", sessionTests);
  describe("a Pod's entry", entryTests);
}

function sessionTests(): void {
  test('can be created, revoked and deleted with the verb `settle`', async () => {
    const [one, two] = [await create(settler, podSession()), await create(settler, podSession())];
    accepted(await attack(settler, one, { spec: { holderIdentity: '', renewTime: now() } }));
    accepted(await settler.send('DELETE', two.metadata.name));
  });

  test("cannot be created without the verb `settle`, or made from a process's session", async () => {
    expect(rejectingRule(await thief.send('POST', '', podSession()))).toBe('pod');
    const own = await session(thief);
    const metadata = { labels: { [LOCKING_POD_LABEL]: victim.uid } };
    const spec = { renewTime: now(), leaseDurationSeconds: NEVER_EXPIRES };
    await expectRejected(own, await attack(thief, own, { metadata, spec }), 'pod');
  });

  test('is the only Lease that the verb `settle` may create without a principal or an expiry', async () => {
    const { metadata, spec } = podSession();
    const rejected = async (changes: object, rule: string, duration = NEVER_EXPIRES) => {
      const lease = {
        metadata: { ...metadata, ...changes },
        spec: { ...spec, leaseDurationSeconds: duration },
      };
      expect(rejectingRule(await settler.send('POST', '', lease))).toBe(rule);
    };
    const annotations = { [PRINCIPAL]: settler.principal };
    const labels = { 'leasehold.dev/role': 'session' };
    const owner = { apiVersion: 'v1', kind: 'Pod', name: settler.name, uid: settler.uid };
    await rejected({}, 'pod', 60);
    await rejected({ annotations }, 'pod');
    await rejected({ ownerReferences: [owner] }, 'pod');
    await rejected({ labels: { [LOCKING_POD_LABEL]: victim.uid } }, 'pod');
    await rejected({ labels }, 'principal', 60);
    await rejected({ labels, annotations }, 'duration');
  });

  rejectsAll(() => create(settler, podSession()), {
    'revoking it': () => ({ spec: { holderIdentity: '', renewTime: now() } }),
    'revoking it with a timestamp 100 years ahead': () => {
      const later = `${daysFromNow(36_500).slice(0, 19)}Z`;
      const managedFields = [forgedEntry(later, { 'f:spec': { 'f:renewTime': {} } })];
      return { metadata: { managedFields }, spec: { holderIdentity: '' } };
    },
    'shortening it': () => ({ spec: { leaseDurationSeconds: 1, renewTime: now() } }),
    'abandoning its attempt': () => ({
      metadata: { annotations: { 'leasehold.dev/void': 'a-1' } },
    }),
    'challenging it': () => ({ metadata: { annotations: { 'leasehold.dev/challenge': 'a-1' } } }),
    'removing its label': () => ({ metadata: { labels: { [LOCKING_POD_LABEL]: null } } }),
    'adopting it': () => ({
      metadata: { annotations: { [PRINCIPAL]: thief.principal } },
      spec: { renewTime: now(), leaseTransitions: 1 },
    }),
  });
}

function entryTests(): void {
  test.each([
    ['holder', '3', '2'],
    ['waiter', '2', '3'],
  ])(
    'of a %s keeps its number of permits, and holds beside a lower one',
    async (_, first, second) => {
      const holder = newcomer(undefined, { 'leasehold.dev/permits': first });
      const created = await create(settler, createdLease(holder, now()));
      const queued = withQueuedPods(created, 1, { 'leasehold.dev/permits': second });
      const locked = accepted(await replace(settler, queued));
      const edited = JSON.parse(JSON.stringify(locked).replace(' of=3', ' of=2')) as Lease;
      expect((await replace(thief, edited)).status).toBe(403);
      expect((await replace(settler, edited)).status).toBe(403);
      const granted = settled(locked);
      expect(parseRecord(accepted(await replace(settler, granted))).holders).toHaveLength(2);
    },
  );

  /** Creates a lock that `thief` holds, and that two Pods wait for. */
  async function awaited() {
    const own = await attempt(thief, 'exclusive');
    const locked = accepted(await replace(settler, withQueuedPods(await createLockWith([own]), 2)));
    return { own, locked };
  }

  test('is granted the lock by a process that releases it, and removed with the verb `settle`', async () => {
    const { own, locked } = await awaited();
    const first = accepted(await replace(thief, settled(locked, own.id)));
    const second = settled(first, parseRecord(first).holders[0]?.id);
    expect(parseRecord(accepted(await replace(settler, second))).queue).toEqual([]);
    accepted(await settler.send('DELETE', locked.metadata.name));
  });

  test('lets a process join as a reader, and add the fencing token of the Pod that created the lock', async () => {
    const reader = newcomer(undefined, { 'leasehold.dev/mode': 'read' });
    const locked = await create(settler, createdLease(reader, now()));
    const own = await attempt(thief, 'shared');
    const joined = accepted(await patch(thief, locked, { [queueKey(own)]: own.text }));
    const both = accepted(await replace(thief, settled(joined)));
    expect(podEntry(both, HOLDER_PREFIX)[1]).toContain(' fence=');
  });

  test('cannot be added without the verb `settle`', async () => {
    expect(rejectingRule(await thief.send('POST', '', createdLease(newcomer(), now())))).toBe(
      'pod',
    );
    const [reads, waits] = [await attempt(thief, 'shared'), await attempt(thief, 'shared')];
    const forged = { ...waits, text: `${waits.text} pod=${victim.uid} name=a/b` };
    const creation = lock({ [holderKey(forged)]: forged.text });
    expect(rejectingRule(await thief.send('POST', '', creation))).toBe('pod');
    const locked = await createLockWith([reads]);
    await expectRejected(locked, await replace(thief, withQueuedPods(locked)), 'pod');
    await expectRejected(locked, await put(thief, locked, grantTo(locked, forged)), 'pod');
    const [key, text] = [holderKey(reads), locked.metadata.annotations?.[holderKey(reads)] ?? ''];
    await expectRejected(locked, await put(thief, locked, { [key]: `${text} pod=x` }), 'holder');
    const queued = accepted(await patch(thief, locked, { [queueKey(waits)]: waits.text }));
    const edit = { [queueKey(waits)]: forged.text };
    await expectRejected(queued, await patch(thief, queued, edit), 'pod');
    await expectRejected(queued, await put(thief, queued, grantTo(queued, forged)), 'grant');
  });

  test('cannot be written into a Lease without the role `lock`', async () => {
    const { annotations } = createdLease(newcomer(), now()).metadata;
    const metadata = { annotations: { ...annotations, [PRINCIPAL]: thief.principal } };
    expect(rejectingRule(await thief.send('POST', '', held(thief, { metadata })))).toBe('pod');
  });

  test('is the only entry that never expires, and has no principal', async () => {
    const own = await attempt(settler, 'exclusive');
    const endless = own.text.replace('ttl=120', `ttl=${NEVER_EXPIRES}`);
    const ruleFor = async (text: string): Promise<string> =>
      rejectingRule(await settler.send('POST', '', lock({ [holderKey(own)]: text })));
    expect(await ruleFor(endless)).toBe('entry');
    expect(await ruleFor(`${endless} pod=x`)).toBe('pod');
    expect(await ruleFor(own.text.replace(/principal=\S+/, 'pod=x'))).toBe('pod');
    expect(await ruleFor(own.text.replace(/ principal=\S+/, ''))).toBe('principal');
  });

  test('cannot be removed, edited or overtaken while it waits, even if its session is missing', async () => {
    const { own, locked } = await awaited();
    const [key, text] = podEntry(locked, QUEUE_PREFIX);
    await expectRejected(locked, await put(thief, locked, { [key]: null }), 'settle: only');
    const shortened = { [key]: text.replace(/atmost=\d+/, 'atmost=1') };
    await expectRejected(locked, await put(thief, locked, shortened), 'pod');
    await expectRejected(locked, await put(thief, locked, { [key]: own.text }), 'queue');
    await expectRejected(locked, await thief.send('DELETE', locked.metadata.name), 'delete');
    const later = await attempt(thief, 'exclusive', 10n ** 18n + 1n);
    const queued = accepted(await patch(thief, locked, { [queueKey(later)]: later.text }));
    const overtaking = { [holderKey(own)]: null, ...grantTo(queued, later) };
    await expectRejected(queued, await put(thief, queued, overtaking), 'order');
  });

  test('cannot be changed by the process that grants the lock to it', async () => {
    const { own, locked } = await awaited();
    const granted = settled(locked, own.id);
    const [key, text] = podEntry(granted, HOLDER_PREFIX);
    for (const changed of [
      text.replace(/atmost=\d+/, 'atmost=1'),
      text.replace(/grace=\d+/, 'grace=0'),
      text.replace(/ttl=\d+/, 'ttl=1'),
      text.replace(/ttl=\d+/, 'ttl=1').replace(/ pod=\S+/, ''),
      text.replace(/pod=\S+/, `pod=${thief.uid}`),
      `${text} seen=1`,
    ]) {
      const response = await replace(thief, annotated(granted, { [key]: changed }));
      await expectRejected(locked, response, 'grant');
    }
  });

  test('cannot be removed or edited while it holds, even if its session is missing', async () => {
    const reader = newcomer(undefined, { 'leasehold.dev/mode': 'read' });
    const created = await create(settler, createdLease(reader, now()));
    await expectRejected(created, await thief.send('DELETE', created.metadata.name), 'delete');
    const own = await attempt(thief, 'shared');
    const locked = accepted(await put(thief, created, grantTo(created, own)));
    const [key, text] = podEntry(locked, HOLDER_PREFIX);
    const spec = { holderIdentity: own.session.metadata.name };
    await expectRejected(locked, await put(thief, locked, { [key]: null }, spec), 'settle: only');
    for (const changed of [
      text.replace(/atmost=\d+/, 'atmost=1'),
      text.replace(/ pod=\S+/, ''),
      `${text} seen=1`,
      `${text} principal=${thief.principal}`,
    ]) {
      await expectRejected(locked, await put(thief, locked, { [key]: changed }), 'holder');
    }
  });

  test("stays within the guard's CEL cost budget in a full lock with 100 Pods", async () => {
    const options = { 'leasehold.dev/permits': '1000000' };
    let locked = await create(settler, createdLease(newcomer(undefined, options), now()));
    const { annotations: holders } = settled(withQueuedPods(locked, 91, options)).metadata;
    locked = await guarded.force({ metadata: { annotations: holders } }, locked.metadata.name);
    locked = accepted(await replace(settler, withQueuedPods(locked, 8, options)));
    // The administrator adds 28 waiting processes at once, which fills the lock.
    const own = await attempt(thief, 'permit weight=1 of=1000000');
    const text = `${own.text} data=${'x'.repeat(256)}`;
    const waiters = Array.from({ length: 28 }, (_, index) => ({
      ...own,
      id: `w-${index}`,
    }));
    const annotations = Object.fromEntries(waiters.map((one) => [queueKey(one), text]));
    locked = await guarded.force({ metadata: { annotations } }, locked.metadata.name);
    accepted(await settler.send('PUT', `${locked.metadata.name}?dryRun=All`, settled(locked)));
    // During a rollout, the holders state two numbers of permits.
    const old = text.replace('of=1000000', 'of=999999');
    const rollout = {
      ...Object.fromEntries(waiters.map((one) => [queueKey(one), old])),
      'leasehold.dev/permits': 'limit=1000000 stated=999999',
    };
    locked = await guarded.force({ metadata: { annotations: rollout } }, locked.metadata.name);
    locked = accepted(await replace(thief, settled(locked)));
    expect(parseRecord(locked).holders).toHaveLength(128);
    const undone = { 'leasehold.dev/permits': null };
    locked = await guarded.force({ metadata: { annotations: undone } }, locked.metadata.name);
    locked = accepted(await replace(thief, settled(locked, 'w-0')));
    accepted(await settler.send('DELETE', locked.metadata.name));
  });
}
