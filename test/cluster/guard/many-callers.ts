import { setTimeout } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Guarded } from '../../../harness/cluster/guarded.ts';
import { client, until, type Client } from '../../../harness/cluster/helpers.ts';
import { LONG_TERM } from '../../../harness/util/durations.ts';
import type { Leasehold } from '../../../src/index.ts';
import { recordIn } from '../../../src/protocol/record.ts';
import { leadOnce } from '../../../harness/util/lead-once.ts';

/** Defines tests in which one principal exceeds the guard's limits of 8 waiters and 32 holders in a lock. */
export function manyCallers(open: () => Guarded): void {
  /** Processes that share a user, like CI jobs with one token. */
  let jobs: Client[];
  /** Two processes of one Pod. */
  let pod: Client;
  let sibling: Client;

  beforeAll(async () => {
    const guarded = open();
    const { cluster, namespace } = guarded;
    jobs = await Promise.all(Array.from({ length: 12 }, () => client(cluster, namespace)));
    const { kubeconfig } = await guarded.pod('web');
    pod = await client(cluster, namespace, { kubeconfig });
    sibling = await client(cluster, namespace, { kubeconfig });
  });

  afterAll(() => Promise.all([pod, sibling, ...jobs].map(({ leasehold }) => leasehold.close())));

  /** Waits until this many of the clients have reached the limit of their principal. */
  async function untilLimited(clients: Client[], name: string, count: number): Promise<void> {
    const isLimited = ({ events }: Client): boolean =>
      events.some((one) => one.type === 'queue-full' && one.lock === name && one.limit);
    await expect.poll(() => clients.filter(isLimited).length).toBeGreaterThanOrEqual(count);
  }

  test.for([
    ['lock', (one: Leasehold) => one.lock('lock'), (one: Leasehold) => one.lock('lock')],
    [
      'semaphore',
      (one: Leasehold) => one.semaphore('semaphore', { permits: 1 }),
      (one: Leasehold) => one.semaphore('semaphore', { permits: 1 }),
    ],
    [
      'read-lock',
      (one: Leasehold) => one.readWriteLock('read-lock').write,
      (one: Leasehold) => one.readWriteLock('read-lock').read,
    ],
  ] as const)('12 processes of one user all get a busy %s', async ([name, blocking, wanted]) => {
    const held = await blocking(pod.leasehold).acquire();
    const calls = Promise.all(jobs.map(({ leasehold }) => wanted(leasehold).run(() => undefined)));
    await Promise.race([calls, untilLimited(jobs, name, 4)]);
    await held.release();
    await calls;
  });

  test('40 calls of one Pod all get a permit, and a try beyond the limit gets none', async () => {
    const semaphore = pod.leasehold.semaphore('api', { permits: 50 });
    const { promise, resolve } = Promise.withResolvers<undefined>();
    const calls = Promise.all(Array.from({ length: 40 }, () => semaphore.run(() => promise)));
    await Promise.race([calls, untilLimited([pod], 'api', 1)]);
    expect(await sibling.leasehold.semaphore('api', { permits: 50 }).tryAcquire()).toBeUndefined();
    // The waiting calls do not keep other principals out.
    await jobs[0]?.leasehold.semaphore('api', { permits: 50 }).run(() => undefined);
    resolve(undefined);
    await calls;
  });

  test('a busy process at the limit gives way to another process of its Pod', async () => {
    const busy = pod.leasehold.semaphore('busy', { permits: 50 });
    const events = pod.events.length;
    let isServed = false;
    const callers = Array.from({ length: 60 }, async () => {
      while (!isServed) await busy.run(() => setTimeout(50));
    });
    await untilLimited([pod], 'busy', 1);
    await sibling.leasehold.semaphore('busy', { permits: 50 }).run(() => undefined);
    isServed = true;
    await Promise.all(callers);
    expect(pod.events.slice(events)).toContainEqual(
      expect.objectContaining({ type: 'acquired', how: 'local' }),
    );
  });

  test('a call that waits at the limit can be aborted, and leaves no entry', async () => {
    const held = await pod.leasehold.lock('aborted').acquire();
    const controller = new AbortController();
    const { signal } = controller;
    const calls = Promise.allSettled(
      jobs.map(({ leasehold }) => leasehold.lock('aborted').acquire({ signal })),
    );
    await untilLimited(jobs, 'aborted', 4);
    controller.abort();
    expect(await calls).toMatchObject(jobs.map(() => ({ reason: { code: 'ABORTED' } })));
    await until(
      async () => recordIn(await open().read('aborted'))?.queue,
      (queue) => queue?.length === 0,
    );
    await held.release();
  });

  test('12 processes of one user all join a group, lead an election and add to a counter', async () => {
    const members = await Promise.all(jobs.map(({ leasehold }) => leasehold.group('team').join()));
    expect(await pod.leasehold.group('team').members()).toHaveLength(jobs.length);
    await Promise.all(members.map((member) => member.leave()));
    await Promise.all(
      jobs.map(({ leasehold }) =>
        leadOnce(leasehold.election('turns', LONG_TERM), () => leasehold.counter('terms').add(1)),
      ),
    );
    expect(await pod.leasehold.counter('terms').get()).toBe(jobs.length);
  });
}
