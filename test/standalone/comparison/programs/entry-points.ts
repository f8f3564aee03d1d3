import type { Held, Leasehold } from '../../../../src/index.ts';
import { SERVICE } from '../../contract/protected-work.ts';
import type { Stage } from '../stage.ts';
import { startNest } from './nest.ts';
import { leadOnce } from '../../../../harness/util/lead-once.ts';

/** It gets its handle on demand, so that it can leave the signal unread. */
export type Work = (handle: () => { readonly signal: AbortSignal }) => unknown;

/** Runs the work under the name `x`. The names of entry points that need a lock server say so. */
type EntryPoint = (client: Leasehold, work: Work, stage: Stage) => Promise<unknown>;

interface Runner {
  run(work: (held: { readonly signal: AbortSignal }) => unknown, options: object): Promise<unknown>;
}

const WAIT = { timeout: '5s' } as const;
/** Its tick is 4 s after the start of virtual time. */
const JOB = { cron: '44 16 * * * *', atMost: '30s' } as const;

function run(runnerOf: (client: Leasehold) => Runner, options: object = WAIT): EntryPoint {
  return (client, work) => runnerOf(client).run((held) => work(() => held), options);
}

function acquire(take: (client: Leasehold) => Promise<Held | undefined>): EntryPoint {
  return async (client, work, { trace }) => {
    const held = await take(client);
    if (!held) return undefined;
    try {
      return await work(() => held);
    } finally {
      await trace.call(`${client.identity} release`, held.release());
    }
  };
}

/** Calls a decorated method, when the application has had time to win its election. */
function decorated(
  call: (
    service: Awaited<ReturnType<typeof startService>>,
    work: () => unknown,
    stage: Stage,
  ) => Promise<unknown>,
): EntryPoint {
  return async (client, work, stage) => {
    const service = await startService(client, stage);
    await stage.sleep(100);
    return call(service, () => work(stage.build.nest.currentHold), stage);
  };
}

function startService(client: Leasehold, { build }: Stage) {
  const { Locked, LeaderOnly } = build.nest;
  return startNest(build, client, {
    locked: [Locked('x', WAIT)],
    expiring: [Locked('outer', { atMost: '2s' })],
    leading: [LeaderOnly('leader')],
    stacked: [LeaderOnly('leader'), Locked('x', WAIT)],
  });
}

type Decorators = (nest: Stage['build']['nest']) => unknown[];

/** The module itself calls the decorated method. */
function inBackground(decorators: Decorators): EntryPoint {
  return async (client, work, { build }) => {
    const task = decorators(build.nest);
    await startNest(build, client, { task }, () => work(build.nest.currentHold));
  };
}

function scheduled(below: Decorators): EntryPoint {
  return inBackground((nest) => [nest.Scheduled('x', JOB), ...below(nest)]);
}

export const ENTRY_POINTS: Readonly<Record<string, EntryPoint>> = {
  'lock.run': run((client) => client.lock('x')),
  'lock.run with atMost': run((client) => client.lock('x'), { atMost: '4s' }),
  'lock.run with timeout 0': run((client) => client.lock('x'), { timeout: 0 }),
  'lock.acquire': acquire((client) => client.lock('x').acquire(WAIT)),
  'lock.tryAcquire': acquire((client) => client.lock('x').tryAcquire()),
  'lock.tryRun': (client, work) => client.lock('x').tryRun((held) => work(() => held)),
  'a reentrant lock.run': (client, work) => {
    const lock = client.lock('x');
    return lock.run(() => lock.run((held) => work(() => held), { reentrant: true }), WAIT);
  },
  'read.run': run((client) => client.readWriteLock('x').read),
  'lockAll.run': run((client) => client.lockAll(['x', 'y'])),
  'semaphore.run': run((client) => client.semaphore('x', { permits: 1 })),
  'lock.run on a lock server': run((client) => client.server(SERVICE).lock('x')),
  'election.run': (client, work) => leadOnce(client.election('x'), (term) => work(() => term)),
  'shards.run': run((client) => client.shards('x', { count: 1 }), {}),
  'job.run': run((client) => client.job('x', JOB), {}),
  'job.run with retries': run((client) => client.job('x', { ...JOB, retries: 1 }), {}),
  'job.tryRun': (client, work) => client.job('x', JOB).tryRun((live) => work(() => live)),
  'redlock.using': (client, work, { build }) =>
    new build.redlock.Redlock(client).using(
      ['x'],
      5_000,
      async (signal) => await work(() => ({ signal })),
    ),
  async 'redlock.acquire'(client, work, { build, trace }) {
    const lock = await new build.redlock.Redlock(client).acquire(['x'], 20_000);
    try {
      return await work(() => new AbortController());
    } finally {
      await trace.call(`${client.identity} release`, lock.release());
    }
  },
  '@Locked': decorated((service, work) => service.locked(work)),
  '@LeaderOnly': decorated((service, work) => service.leading(work)),
  '@LeaderOnly with @Locked': decorated((service, work) => service.stacked(work)),
  '@Locked in an expiring @Locked': decorated((service, work) =>
    service.expiring(() => service.locked(work)),
  ),
  '@Locked as a cleanup': decorated((service, work, { build }) =>
    service.expiring(() =>
      build.library.untilAborted(build.nest.currentHold().signal).then(() => service.locked(work)),
    ),
  ),
  '@WhileLeading': inBackground(({ WhileLeading }) => [WhileLeading('x')]),
  '@Scheduled': scheduled(() => []),
  '@Scheduled with @Locked': scheduled(({ Locked }) => [Locked('y')]),
  '@Scheduled with @LeaderOnly': scheduled(({ LeaderOnly }) => [LeaderOnly('leader')]),
};
