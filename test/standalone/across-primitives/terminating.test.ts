import { beforeEach, describe, expect, it, vi } from 'vitest';
import type { Leasehold } from '../../../src/index.ts';
import { Diagnosis } from '../../../src/inspect/diagnosis.ts';
import { factsOf } from '../../../src/inspect/facts.ts';
import { Snapshot } from '../../../src/inspect/snapshot.ts';
import { HOLDER_PREFIX, parseRecord, QUEUE_PREFIX } from '../../../src/protocol/record.ts';
import { JobLockWorld, SCOPE } from '../pod-locks/job-lock-world.ts';
import { noticesAbout } from '../pod-locks/pod-lock-world.ts';
import { MINUTE, must, outcomeOf, rejection } from '../support/world/helpers.ts';

const NAME = 'database';
const REASON = /being deleted.*example\.com\/backup/;

let world: JobLockWorld;
let a: Leasehold;
let b: Leasehold;

beforeEach(() => {
  world = new JobLockWorld();
  a = world.process('a', '').leasehold;
  b = world.process('b', '').leasehold;
});

const record = () => parseRecord(must(world.lease(NAME)));
const reported = () => JSON.stringify(world.events, ['why', 'error']);

async function beginDeletion(): Promise<void> {
  await world.patchLease(NAME, { metadata: { finalizers: ['example.com/backup'] } });
  await world.deleteLease(NAME);
  await world.idle();
}

async function finishDeletion(): Promise<void> {
  await world.patchLease(NAME, { metadata: { finalizers: null } });
  await world.idle();
}

/** Checks that the call reports why it waits, and succeeds as soon as the Lease is gone. */
async function expectWait(call: Promise<unknown>): Promise<void> {
  const ended = vi.fn();
  void outcomeOf(call).then(ended);
  await world.time.advance(20_000);
  expect(ended).not.toHaveBeenCalled();
  expect(reported()).toMatch(REASON);
  await finishDeletion();
  await world.time.settled(call, 1_000);
}

/** Grants the lock to the first waiter, as an older client does. */
async function grantAnyway(): Promise<void> {
  const { id, text } = must(record().queue[0]);
  const annotations = { [QUEUE_PREFIX + id]: null, [HOLDER_PREFIX + id]: text };
  await world.patchLease(NAME, { metadata: { annotations } });
  await world.idle();
}

describe.each([
  ['lock', (client: Leasehold) => client.lock(NAME)],
  ['semaphore', (client: Leasehold) => client.semaphore(NAME, { permits: 1 })],
])('a %s whose Lease is terminating', (_, lockOf) => {
  async function releaseTo(waiter: Leasehold) {
    const held = await world.time.settled(lockOf(a).acquire());
    const waiting = lockOf(waiter).acquire();
    await world.time.advance(6_000);
    await beginDeletion();
    await world.time.settled(held.release());
    expect(record().holders).toEqual([]);
    return { waiting };
  }

  it('is not acquired although it is free', async () => {
    const held = await world.time.settled(lockOf(a).acquire());
    await beginDeletion();
    await world.time.settled(held.release());
    expect(await world.time.settled(lockOf(b).tryAcquire())).toBeUndefined();
    const timeout = rejection(lockOf(b).acquire({ timeout: '1s' }));
    expect(String(await world.time.settled(timeout))).toMatch(REASON);
    await expectWait(lockOf(b).acquire());
  });

  it('does not pass to a waiting process, and the diagnosis says why', async () => {
    const { waiting } = await releaseTo(b);
    const facts = factsOf(record().lease);
    const [problem] = new Diagnosis(new Snapshot([facts], 0)).of(facts);
    expect(problem?.kind).toBe('lock-terminating');
    await expectWait(waiting);
  });

  it('does not pass to another caller of the holding process', async () => {
    await expectWait((await releaseTo(a)).waiting);
  });

  it('is not accepted from an older client', async () => {
    const { waiting } = await releaseTo(b);
    await grantAnyway();
    await expectWait(waiting);
  });
});

describe('a terminating Lease', () => {
  it('rejects a handover patch that was computed before the deletion', async () => {
    const { leasehold, requests } = world.process('c', '');
    const first = await world.time.settled(a.lock(NAME).acquire());
    const second = leasehold.lock(NAME).acquire();
    await world.idle();
    const third = b.lock(NAME).acquire();
    await world.idle();
    await world.time.settled(first.release());
    const held = await world.time.settled(second);
    const deleted = Promise.withResolvers<undefined>();
    vi.spyOn(requests, 'request').mockImplementationOnce(async (request) => {
      expect(request.contentType).toContain('json-patch');
      await deleted.promise;
      return requests.request(request);
    });
    const released = held.release();
    await world.idle();
    await beginDeletion();
    deleted.resolve(undefined);
    await world.time.settled(released);
    expect(record().holders).toEqual([]);
    await expectWait(third);
  });

  it('admits no member to a group', async () => {
    await world.time.settled(a.group(NAME).join());
    await beginDeletion();
    await expectWait(b.group(NAME).join());
  });

  it('begins no term of an election', async () => {
    const election = a.election(NAME);
    await world.time.settled(election.acquire());
    await world.time.settled(election.resign());
    await beginDeletion();
    await expectWait(b.election(NAME).acquire());
  });

  it('begins no run of a job', async () => {
    const work = vi.fn();
    void a.job(NAME, { every: '10s', atMost: '5s' }).run(work);
    await world.time.advance(15_000);
    await beginDeletion();
    work.mockClear();
    await world.time.advance(MINUTE);
    expect(work).not.toHaveBeenCalled();
    expect(reported()).toMatch(REASON);
    await finishDeletion();
    await world.time.advance(MINUTE);
    expect(work).toHaveBeenCalled();
  });

  it('starts no Pod, even if an older client grants it the lock', async () => {
    const operator = await world.operate();
    const held = await world.time.settled(a.lock(NAME).acquire());
    await beginDeletion();
    await world.time.settled(held.release());
    await world.gated('next');
    await world.time.advance(MINUTE);
    expect(noticesAbout(operator, 'next').join()).toMatch(REASON);
    await grantAnyway();
    expect(world.ungated()).toEqual([]);
    await finishDeletion();
    expect(world.ungated()).toEqual(['next']);
  });

  it('admits no further Pod of the Job that holds the lock', async () => {
    await world.operate();
    world.job('job', SCOPE);
    await world.podsOfJobs('job-1');
    await world.runAndFail('job-1');
    await beginDeletion();
    await world.podsOfJobs('job-2');
    expect(world.entries()).toEqual(['job-1']);
    await finishDeletion();
    expect(world.ungated()).toEqual(['job-2']);
  });
});
