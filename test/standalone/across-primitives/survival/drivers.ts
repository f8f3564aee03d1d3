import assert from 'node:assert';
import { leadOnce } from '../../../../harness/util/lead-once.ts';
import { PARTITIONS, partitionOf } from '../../../../src/lock-server/server/messages.ts';
import type { ScheduledRun } from '../../../../src/primitives/schedule/live-run.ts';
import type { JobOptions } from '../../../../src/primitives/schedule/options.ts';
import { isLeaseholdError } from '../../../../src/util/errors.ts';
import { must } from '../../support/world/helpers.ts';
import type { Pod, Program } from './pod.ts';

/** The programs that use one primitive. They report progress to their Pod, and check safety. */
export interface Driver {
  /** The program of each replica in a rollout. It is also the default of `holder` and `waiter`. */
  readonly replica: Program;
  /** The program that suffers the fault. It blocks the waiter until its work ends. */
  readonly holder?: Program;
  readonly waiter?: Program;
  /** Set if the waiter can continue while the holder lives. */
  readonly isNonBlocking?: true;
  /** The program of a further, long-lived Pod. */
  readonly server?: Program;
}

const NAME = 'x';

export const lock: Driver = {
  replica: (pod) =>
    pod.client
      .lock(NAME, { lockDelay: pod.settings.lockDelay ?? 0 })
      .run((held) => pod.workUnder(NAME, held), pod.timeout),
};

function takePermits(
  pod: Pod,
  weight: number,
  from: Pick<Pod['client'], 'semaphore'> = pod.client,
) {
  const { permits = 4 } = pod.settings;
  return from.semaphore(NAME, { permits }).run(
    (held) => {
      const granted = pod.cluster.limit ?? permits;
      const beside = {
        mode: 'permit',
        weight,
        // A resize raises the limit of current holders too.
        get limit() {
          return Math.max(granted, pod.cluster.limit ?? 0);
        },
      } as const;
      return pod.workUnder(NAME, held, { beside });
    },
    { ...pod.timeout, permits: weight },
  );
}

export const semaphore: Driver = { replica: (pod) => takePermits(pod, 3) };

export async function resize({ client, cluster, settings }: Pod, permits: number): Promise<void> {
  const stated = must(settings.permits);
  // While the write is in flight, either number may apply.
  cluster.limit = Math.max(stated, permits);
  await client.semaphore(NAME, { permits: stated }).resize(permits);
  cluster.limit = permits;
}

const SHARED = { beside: { mode: 'shared', weight: 1, limit: 0 } } as const;
const read: Program = (pod) =>
  pod.client.readWriteLock(NAME).read.run((held) => pod.workUnder(NAME, held, SHARED), pod.timeout);

export const readWriteLock: Driver = {
  holder: read,
  async replica(pod) {
    const { write } = pod.client.readWriteLock(NAME);
    await write.run((held) => pod.workUnder(NAME, held), pod.timeout);
    await read(pod);
  },
};

export const lockAll: Driver = {
  replica: (pod) =>
    pod.client.lockAll(['x', 'y', 'z']).run(async ({ fences, signal }) => {
      const all = Object.entries(fences);
      await Promise.all(all.map(([name, fence]) => pod.workUnder(name, { fence, signal })));
    }, pod.timeout),
};

function electionOf({ client, settings: { ttl, priority } }: Pod) {
  return client.election(NAME, priority === undefined ? { ttl } : { ttl, priority });
}

export const election: Driver = {
  replica: (pod) => leadOnce(electionOf(pod), (term) => pod.workUnder(NAME, term), pod.deadline),
};

/** Waits until `observe()` yields a leader that matches. */
async function observeLeader(pod: Pod, matches: (identity: string | undefined) => boolean) {
  for await (const leader of electionOf(pod).observe(pod.deadline)) {
    if (matches(leader?.identity)) return pod.work();
  }
}

export const observer: Driver = {
  holder: election.replica,
  waiter: (pod) => observeLeader(pod, (identity) => identity === undefined),
  replica: (pod) =>
    leadOnce(
      electionOf(pod),
      (term) => {
        const work = () => observeLeader(pod, (identity) => identity === term.identity);
        return pod.workUnder(NAME, term, { work });
      },
      pod.deadline,
    ),
};

export function jobOf({ client, settings }: Pod, defaults: Partial<JobOptions> = {}) {
  return client.job(NAME, { atMost: '15m', ...defaults, ...settings.job });
}

export function job(defaults: Partial<JobOptions>): Driver {
  const runOf = (pod: Pod) => (run: ScheduledRun) => {
    pod.cluster.atMostOnce(`try ${run.tryNumber} of ${run.tick.toISOString()}`);
    return pod.workUnder(NAME, run);
  };
  return {
    replica: (pod) => jobOf(pod, defaults)[pod.isShortLived ? 'tryRun' : 'run'](runOf(pod)),
    holder: (pod) => jobOf(pod, defaults).run(runOf(pod), { signal: pod.finishing }),
  };
}

const member: Program = async (pod) => {
  const members = pod.client.group(NAME);
  await using membership = await members.join(pod.deadline);
  const ids = (await members.members()).map(({ id }) => id);
  assert(ids.includes(membership.id), 'members() omits the caller');
  await pod.work(membership.signal);
};

export const groupMember: Driver = {
  replica: member,
  async waiter(pod) {
    const group = pod.client.group(NAME);
    await using membership = await group.join(pod.deadline);
    for await (const { members } of group.observe(pod.deadline)) {
      if (members.every(({ id }) => id === membership.id)) break;
    }
    if (!pod.deadline.signal?.aborted) pod.continued();
  },
};

export const groupObserver: Driver = {
  replica: member,
  async waiter(pod) {
    const group = pod.client.group(NAME);
    if (pod.isShortLived) {
      if ((await group.members()).length === 0) pod.continued();
      return;
    }
    for await (const { members } of group.observe()) if (members.length === 0) pod.continued();
  },
};

/** @param needsAll - whether only the ownership of all shards counts as progress */
function ownShards(needsAll: boolean): Program {
  return (pod) => {
    const { count = 4 } = pod.settings;
    let owned = 0;
    return pod.client.shards(NAME, { count }).run(
      (shard) =>
        pod.workUnder(`shard ${shard.shard}`, shard, {
          async work() {
            owned += 1;
            const stopped = pod.cluster.untilAborted(shard.signal);
            while (!shard.signal.aborted) {
              if (!needsAll || owned === count) pod.continued();
              await pod.sleep(shard.signal);
            }
            await stopped;
            owned -= 1;
          },
        }),
      { signal: pod.finishing, ...pod.deadline },
    );
  };
}

export const shards: Driver = { replica: ownShards(false), waiter: ownShards(true) };

export const counter: Driver = {
  isNonBlocking: true,
  async replica(pod) {
    const value = await pod.client.counter(NAME).add(1, pod.timeout);
    pod.cluster.atMostOnce(`the value ${value}`);
    await pod.work();
  },
};

export function latchOf({ client, settings: { count = 2 } }: Pod) {
  return client.latch(NAME, { count });
}

export const latch: Driver = {
  async holder(pod) {
    await latchOf(pod).countDown();
    await pod.work();
    await latchOf(pod).countDown();
  },
  async waiter(pod) {
    await latchOf(pod).wait({ timeout: '1m', ...pod.timeout });
    pod.continued();
  },
  async replica(pod) {
    await latchOf(pod).countDown(2, pod.timeout);
    await latchOf(pod).wait(pod.timeout);
    pod.continued();
  },
};

export function barrierOf({ client, settings: { parties = 4 } }: Pod) {
  return client.barrier(NAME, { parties });
}

/** Arrives for several parties. */
function arrive(pod: Pod, parties: number) {
  return Promise.all(Array.from({ length: parties }, () => barrierOf(pod).arrive(pod.timeout)));
}

export const barrier: Driver = {
  holder: (pod) => Promise.all([arrive(pod, 1), pod.work().then(() => arrive(pod, 2))]),
  waiter: (pod) => arrive(pod, 1).then(() => pod.continued()),
  async replica(pod) {
    try {
      await arrive(pod, barrierOf(pod).parties / 2);
      pod.continued();
    } catch (error) {
      if (!isLeaseholdError(error, 'BROKEN')) throw error;
      await barrierOf(pod).reset();
    }
  },
};

const serve: Program = (pod) => pod.serve(NAME);

function takeServed(pod: Pod, name: string, work?: () => Promise<void>) {
  const served = pod.client.server(NAME).lock(name);
  return served.run((held) => pod.workUnder(name, held, work && { work }), pod.timeout);
}

export const serverClient: Driver = { server: serve, replica: (pod) => takeServed(pod, NAME) };

export const servedSemaphore: Driver = {
  server: serve,
  replica: (pod) => takePermits(pod, 3, pod.client.server(NAME)),
};

const NAMES = Array.from({ length: 200 }, (_, index) => `lock-${index}`);
const ONE_PER_PARTITION = Array.from({ length: PARTITIONS }, (_, partition) =>
  must(NAMES.find((name) => partitionOf(name) === partition)),
);

const useAllPartitions: Program = async (pod) => {
  await Promise.all(
    ONE_PER_PARTITION.map((name) => takeServed(pod, name, () => Promise.resolve())),
  );
  await pod.work();
};

/** The holder is one of two servers. */
export const lockServer: Driver = {
  isNonBlocking: true,
  server: serve,
  holder: (pod) => Promise.all([serve(pod), pod.work()]),
  replica: useAllPartitions,
};

/** The holder is one of two servers, and also a client. */
export const serverAndClient: Driver = {
  ...lockServer,
  holder: (pod) => Promise.all([serve(pod), useAllPartitions(pod)]),
};
