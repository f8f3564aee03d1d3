import type { Leasehold } from '../../../../src/client/leasehold.ts';
import { serve } from '../../../../src/lock-server/server/serve.ts';
import { untilAborted } from '../../../../src/util/abort.ts';
import { leadOnce } from '../../../../harness/util/lead-once.ts';

interface Caller {
  readonly leasehold: Leasehold;
  readonly isFirst: boolean;
  /** Takes two seconds. */
  readonly work: () => Promise<void>;
}

const NEVER = new AbortController().signal;
const untilLost = ({ signal }: { signal: AbortSignal }): Promise<void> => untilAborted(signal);

/** Each process repeats one of these calls, with a pause in between. */
export const PROGRAMS = {
  lock: ({ leasehold, work }) => leasehold.lock('x').run(work, { metadata: { a: 1 } }),
  try: async ({ leasehold, work }) => {
    await using _ = await leasehold.lock('x', { lockDelay: '1s' }).tryAcquire();
    await work();
    await leasehold.lock('x').requestRelease();
  },
  semaphore: async ({ leasehold, isFirst, work }) => {
    const semaphore = leasehold.semaphore('x', { permits: 2 });
    await semaphore.run(work);
    await semaphore.resize(isFirst ? 1 : 2);
  },
  'read-write lock': async ({ leasehold, isFirst, work }) => {
    const { read, write } = leasehold.readWriteLock('x');
    await (isFirst ? write : read).run(
      async (held) => {
        held.extend('10s');
        await work();
      },
      { atMost: '5s' },
    );
  },
  election: ({ leasehold, work }) => leadOnce(leasehold.election('x'), work),
  priorities: ({ leasehold, isFirst }) =>
    leasehold.election('x', { priority: isFirst ? 1 : 2, preemptAfter: '1s' }).run(untilLost),
  job: ({ leasehold, work }) =>
    leasehold
      .job('x', { every: '5s', atMost: '4s', catchUp: 'last', retries: 1, backoff: '1s' })
      .run(async () => {
        await work();
        throw new Error('failed');
      }),
  'triggered job': async ({ leasehold, isFirst }) => {
    const job = leasehold.job('x', { every: '5s', atMost: '4s', retries: 1, backoff: '1s' });
    if (!isFirst) return job.run(() => undefined);
    await job.tryRun(() => undefined);
    await job.pause();
    await job.resume();
    await job.trigger();
  },
  group: async ({ leasehold, work }) => {
    await using _ = await leasehold.group('x').join();
    await work();
    await leasehold.group('x').members();
  },
  shards: ({ leasehold }) => leasehold.shards('x', { count: 2 }).run(untilLost),
  counter: ({ leasehold }) => leasehold.counter('x').add(1),
  latch: async ({ leasehold }) => {
    const latch = leasehold.latch('x', { count: 3 });
    await latch.countDown();
    await latch.wait();
  },
  barrier: ({ leasehold }) => leasehold.barrier('x', { parties: 3 }).arrive(),
  'lock server': ({ leasehold, isFirst, work }) =>
    isFirst ? leasehold.server('x').lock('y').run(work) : serve(leasehold, 'x', { signal: NEVER }),
  operator: ({ leasehold, work }) =>
    Promise.all([
      leasehold.lock('database').run(work),
      leadOnce(leasehold.election('x', { leaderLabel: true }), work),
    ]),
} satisfies Record<string, (caller: Caller) => Promise<unknown>>;

export type Program = keyof typeof PROGRAMS;
