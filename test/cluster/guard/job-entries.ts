import { beforeAll, describe, expect, test } from 'vitest';
import { randomHex } from '../../../src/protocol/lease-name.ts';
import { annotated, type Lease } from '../../../src/protocol/lease.ts';
import {
  createdLease,
  enqueuedLease,
  type Newcomer,
} from '../../../src/protocol/pod-lock/enqueue.ts';
import { isOfSameJob, newPodSession } from '../../../src/protocol/pod-lock/entry.ts';
import {
  jobHolds,
  joinedLease,
  leaseWithJobToken,
} from '../../../src/protocol/pod-lock/job-hold.ts';
import { isWaiting, lockingPod } from '../../../src/protocol/pod-lock/locking-pod.ts';
import { HOLDER_PREFIX, parseRecord } from '../../../src/protocol/record.ts';
import type { Pod } from '../../../harness/cluster/guarded.ts';
import { must } from '../../standalone/support/world/helpers.ts';
import { now } from './attacks.ts';
import { NEVER_EXPIRES, create, uniqueName } from './leases.ts';
import { accepted, attempt, grantTo, patch, queueKey } from './lock-entries.ts';
import { replace, settled } from './pod-entries.ts';
import { guarded, thief } from './pods.ts';
import { expectRejected } from './refused.ts';

const PERMITS = { 'leasehold.dev/permits': '3' };
const MODES = [{}, { 'leasehold.dev/mode': 'read' }, PERMITS];

/** Creates the next Pod of one Job. */
type Job = () => Newcomer;

let operator: Pod;

/** The Job and its Pods exist only in memory, and have the longest names that the Job controller allows. */
function newJob(options: object = {}): Job {
  const owner = { apiVersion: 'batch/v1', kind: 'Job', name: 'j'.repeat(253), controller: true };
  const metadata = {
    name: 'p'.repeat(63),
    namespace: 'n'.repeat(63),
    labels: { 'leasehold.dev/lock': uniqueName('lock') },
    annotations: {
      'leasehold.dev/lock-namespace': guarded.namespace,
      'leasehold.dev/scope': 'job',
      ...options,
    },
    ownerReferences: [{ ...owner, uid: crypto.randomUUID() }],
  };
  const spec = {
    schedulingGates: [{ name: 'leasehold.dev/lock' }],
    terminationGracePeriodSeconds: NEVER_EXPIRES,
  };
  return () => {
    const pod = lockingPod({ metadata: { ...metadata, uid: crypto.randomUUID() }, spec });
    if (!pod || !isWaiting(pod)) throw new Error('the Pod does not wait for a lock');
    const { name } = newPodSession(pod, randomHex(Math.random), now()).metadata;
    return { pod, seen: 1n, session: { name, uid: crypto.randomUUID() } };
  };
}

async function write(lease: Lease | undefined): Promise<Lease> {
  return accepted(await replace(operator, must(lease)));
}

async function heldBy(job: Job): Promise<Lease> {
  return write(leaseWithJobToken(parseRecord(await create(operator, createdLease(job(), now())))));
}

function enqueue(locked: Lease, ...pods: Newcomer[]): Promise<Lease> {
  return write(enqueuedLease(parseRecord(locked), pods, now()));
}

function joined(locked: Lease, job: Job, added = 1, ended = 0): Lease {
  const record = parseRecord(locked);
  const hold = must(jobHolds(record).find(({ entries }) => isOfSameJob(entries[0], job().pod)));
  const newcomers = Array.from({ length: added }, job);
  return joinedLease(record, hold, { ended: hold.entries.slice(0, ended), newcomers }, now());
}

/** Edits the last entry that has joined. */
function forged(lease: Lease, field: RegExp, value: string): Lease {
  const { id, text } = must(
    parseRecord(lease).holders.findLast((one) => one.text.includes(' joined=')),
  );
  return annotated(lease, { [HOLDER_PREFIX + id]: text.replace(field, value) });
}

function fences(lease: Lease): unknown[] {
  return parseRecord(lease).holders.map(({ fence }) => fence);
}

/** Defines tests for the entries of Jobs. They run with and without the guard's mutating policy. */
export function jobEntries(): void {
  describe("a holding Job's next Pod", () => {
    beforeAll(async () => {
      operator = await guarded.pod('joiner', 'joiner');
      await guarded.allow('joiner', 'settle');
    });
    acceptedJoins();
    rejectedJoins();
  });
}

function acceptedJoins(): void {
  test.each(MODES)(
    'replaces an ended Pod ahead of the queue, also in a paused lock, with %j',
    async (options) => {
      const job = newJob(options);
      const locked = await enqueue(await heldBy(job), newJob()());
      const retried = await write(joined(locked, job, 1, 1));
      expect(fences(retried)).toEqual([parseRecord(locked).version + 1n]);
      const annotations = { 'leasehold.dev/permits': 'limit=0 stated=3' };
      const paused = await guarded.force({ metadata: { annotations } }, locked.metadata.name);
      expect(parseRecord(await write(joined(paused, job, 1, 1)))).toMatchObject({
        resized: { limit: 0 },
        queue: [{}],
      });
    },
  );

  test("leaves the queue, and shares its sibling's token", async () => {
    const job = newJob();
    const queued = job();
    const locked = await enqueue(await heldBy(job), newJob()(), queued);
    const both = await write(joined(locked, () => queued));
    expect(fences(both)).toEqual([...fences(locked), ...fences(locked)]);
    expect(parseRecord(both).queue).toHaveLength(1);
  });

  test('joins beside a Job that states fewer permits', async () => {
    const job = newJob(PERMITS);
    const queued = await enqueue(await heldBy(job), newJob({ 'leasehold.dev/permits': '2' })());
    const both = await write(settled(queued));
    const retried = await write(joined(both, job, 1, 1));
    expect(
      parseRecord(retried)
        .holders.map(({ of }) => of)
        .sort(),
    ).toEqual([2, 3]);
  });

  test("stays within the guard's CEL cost budget with 100 holders and 28 waiters", async () => {
    const job = newJob();
    let locked = await write(joined(await heldBy(job), job, 3));
    const own = await attempt(thief, 'exclusive');
    const keys = Array.from({ length: 27 }, (_, index) => queueKey({ ...own, id: `w-${index}` }));
    const text = `${own.text.replace(thief.principal, 'user:a')} data=${'x'.repeat(256)}`;
    const annotations = Object.fromEntries(keys.map((key) => [key, text]));
    locked = await guarded.force({ metadata: { annotations } }, locked.metadata.name);
    while (fences(locked).length < 100) locked = await write(joined(locked, job, 8));
    locked = accepted(await patch(thief, locked, { [queueKey(own)]: own.text }));
    locked = await write(joined(locked, job, 8, 8));
    expect(fences(locked)).toHaveLength(100);
    // An unknown token is compared with that of every sibling.
    await expectRejected(
      locked,
      await replace(operator, forged(joined(locked, job, 8, 100), /fence=\d+/, 'fence=1')),
      'fence',
    );
    locked = await write(settled(locked, parseRecord(locked).holders[0]?.id));
    expect(fences(await write(joined(locked, job, 8, 99)))).toHaveLength(8);
  });
}

function rejectedJoins(): void {
  test('cannot join without the verb `settle`', async () => {
    const job = newJob();
    const locked = await heldBy(job);
    await expectRejected(locked, await replace(thief, joined(locked, job)), 'pod');
  });

  test.each([
    ['another Job', /job=j/, 'job=k', 'grant'],
    ["a prefix of its Job's uid", /(job=\S+)\S/, '$1', 'grant'],
    ['no Job', / job=\S+/, '', 'grant'],
    ['another namespace', /name=n/, 'name=', 'grant'],
    ['another mode', /mode=\S+/, 'mode=shared', 'grant'],
    ["a waiter's field", /joined=1/, 'seen=1', 'grant'],
    ['a higher token', /fence=\d+/, `fence=${'9'.repeat(19)}`, 'fence'],
    ['a prefix of the token', /(fence=\d+)\d/, '$1', 'fence'],
    ['no token', / fence=\d+/, '', 'fence'],
  ])('cannot join with %s, alone or among valid Pods', async (_, field, value, rule) => {
    const job = newJob();
    const locked = await heldBy(job);
    for (const count of [1, 8]) {
      await expectRejected(
        locked,
        await replace(operator, forged(joined(locked, job, count), field, value)),
        rule,
      );
    }
  });

  test("cannot take a further permit, or another Job's permit or token", async () => {
    const job = newJob(PERMITS);
    const locked = await write(settled(await enqueue(await heldBy(job), newJob(PERMITS)())));
    const other = must(parseRecord(locked).holders.find((one) => !isOfSameJob(one, job().pod)));
    const retried = joined(locked, job, 1, 1);
    for (const lease of [
      joined(locked, job),
      joined(locked, job, 2, 1),
      forged(retried, /weight=1/, 'weight=2'),
      {
        ...annotated(joined(locked, job), { [HOLDER_PREFIX + other.id]: null }),
        spec: must(locked.spec),
      },
    ]) {
      await expectRejected(locked, await replace(operator, lease), 'permits');
    }
    const borrowed = forged(retried, /fence=\d+/, `fence=${String(other.fence)}`);
    await expectRejected(locked, await replace(operator, borrowed), 'fence');
  });

  test('cannot bring a waiter with it', async () => {
    const job = newJob();
    const own = await attempt(thief, 'exclusive');
    const locked = accepted(await patch(thief, await heldBy(job), { [queueKey(own)]: own.text }));
    const both = annotated(
      joined(locked, job),
      grantTo(locked, own) as Record<string, string | null>,
    );
    await expectRejected(locked, await replace(operator, both), 'grant');
  });
}
