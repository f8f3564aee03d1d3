/** Ordinary uses of the public methods. Requests take time here, so the order of concurrent calls shows. */
import 'reflect-metadata';
import { Test } from '@nestjs/testing';
import type { JobOptions, Leasehold, Lock, Status } from '../../../../src/index.ts';
import { pause } from '../../../../src/util/clock.ts';
import { SERVICE } from '../../contract/protected-work.ts';
import { FAULTS } from '../../sweep/faults.ts';
import { sleep } from '../../sweep/virtual-globals.ts';
import type { Build } from '../build.ts';
import { inTestCluster, type Program } from '../stage.ts';
import type { Trace } from '../trace.ts';
import { kubeconfig, overHttp } from './transport.ts';

const LATENCY_MS = 20;
const MAX_DURATION_MS = 120_000;
/** The time after which all processes have noticed a change. */
const PROPAGATION_MS = 1_500;
const JOB = { cron: '0 12 * * *', atMost: '30s' } as const;
/** The last ticks of `JOB` before the start of virtual time, the oldest first. */
const PAST_TICKS = [
  '2025-12-29T12:00:00Z',
  '2025-12-30T12:00:00Z',
  '2025-12-31T12:00:00Z',
] as const;

interface Context {
  readonly build: Build;
  readonly self: Leasehold;
  readonly rival: Leasehold;
  /** Makes a result part of the comparison. It must not contain ids or times. */
  readonly record: (what: string, value: unknown) => void;
}

type Use = (context: Context) => Promise<void>;

function summaryOf({ state, held, holders, waiting }: Status): unknown {
  return { state, held, holders: holders.length, waiting };
}

/** Background work keeps a lock until somebody asks for it, and then queues again. */
function askThenRun(lockOf: (client: Leasehold) => Pick<Lock, 'run' | 'requestRelease'>): Use {
  return async ({ build: { library }, self }) => {
    const lock = lockOf(self);
    const work = async (): Promise<never> => {
      for (;;) await lock.run(({ releaseRequested }) => library.untilAborted(releaseRequested));
    };
    void work();
    for (let round = 0; round < 10; round += 1) {
      await sleep(PROPAGATION_MS);
      await lock.requestRelease();
      await lock.run(() => undefined, { timeout: '3s' }).catch(() => undefined);
    }
  };
}

/** Both processes call `run`. The first one is stopped, and the second one takes over. */
function handOver(
  run: (client: Leasehold, signal: AbortSignal, library: Build['library']) => Promise<unknown>,
): Use {
  return async ({ build: { library }, self, rival }) => {
    const stop = new AbortController();
    const running = run(self, stop.signal, library);
    await sleep(5_000);
    void run(rival, new AbortController().signal, library);
    await sleep(PROPAGATION_MS);
    stop.abort();
    await Promise.allSettled([running]);
    await sleep(10_000);
  };
}

/** Calls `tryRun`, and records the tick that it has run. */
async function callOnce({ self, record }: Context, options: JobOptions): Promise<void> {
  await self.job('x', options).tryRun(({ tick }) => record('a tick', tick));
}

const USES: Record<string, Use> = {
  'requestRelease, then run, behind own work under a lock': askThenRun((client) =>
    client.lock('x'),
  ),
  'requestRelease, then run, behind own work under a semaphore': askThenRun((client) =>
    client.semaphore('x', { permits: 1 }),
  ),
  async 'a lock'({ build: { library }, self, rival, record }) {
    await using client = self;
    const lock = client.lock('x');
    const yielding = rival.lock('x').run((held) => library.untilAborted(held.releaseRequested));
    await sleep(PROPAGATION_MS);
    record('status', summaryOf(await lock.status()));
    const error = await lock.acquire({ timeout: '1s' }).catch((cause: unknown) => cause);
    record('error', [
      library.isLeaseholdError(error, 'TIMEOUT'),
      error instanceof library.LeaseholdError,
    ]);
    record('asked', await lock.requestRelease({ reason: 'urgent' }));
    await Promise.all([yielding, lock.run(() => sleep(100))]);
  },
  async extend({ self, record }) {
    const one = await self.lock('x').acquire({ atMost: '2s' });
    const all = await self.lockAll(['y', 'z']).acquire({ atMost: '2s' });
    one.extend('5s');
    all.extend('5s');
    for (const moment of ['within the extension', 'after the extension']) {
      await sleep(3_000);
      record(`valid ${moment}`, [one.valid, all.valid]);
    }
  },
  async 'extend by many holders'({ self, rival, record }) {
    const options = { permits: 12 };
    const holds = [];
    while (holds.length < options.permits)
      holds.push(await self.semaphore('x', options).acquire({ atMost: '1m' }));
    for (let step = 0; step < 40; step += 1) {
      for (const held of holds) held.extend('1m');
      await sleep(250);
    }
    for (const held of holds) held.extend('1h');
    await sleep(2_000);
    const { holders } = await rival.semaphore('x', options).status();
    const leftMs = holders.map(
      ({ metadata }) => Date.parse(String(metadata?.until)) - self.clock.wall(),
    );
    record('published', leftMs.filter((ms) => ms > 60_000).length);
  },
  async 'a read-write lock'({ self, rival, record }) {
    const lock = self.readWriteLock('x');
    const writing = await lock.write.acquire();
    const waiting = rival.readWriteLock('x').read.acquire();
    await sleep(PROPAGATION_MS);
    const readers = [await lock.downgrade(writing), await waiting];
    record('status', summaryOf(await lock.status()));
    for (const held of readers) await held.release();
  },
  async 'a semaphore'({ self, rival, record }) {
    const semaphore = self.semaphore('x', { permits: 2 });
    const held = await rival.semaphore('x', { permits: 2 }).acquire({ permits: 2 });
    await semaphore.tryAcquire();
    record('asked', await semaphore.requestRelease());
    await semaphore.resize(3);
    await semaphore.run(async () => record('status', summaryOf(await semaphore.status())));
    await held.release();
  },
  async 'a semaphore with another limit'({ self, rival, record }) {
    const held = await rival.semaphore('x', { permits: 2 }).acquire();
    const shared = await self
      .semaphore('x', { permits: 3 })
      .tryRun(() => true)
      .catch(() => undefined);
    record('shared', shared !== undefined);
    await held.release();
  },
  async 'a paused semaphore with another limit'({ self, rival, record }) {
    await rival.semaphore('x', { permits: 2 }).resize(0);
    record('granted', (await self.semaphore('x', { permits: 3 }).tryRun(() => true)) !== undefined);
  },
  async lockAll({ self, rival, record }) {
    const locks = self.lockAll(['x', 'y']);
    const held = await rival.lockAll(['y', 'z']).acquire();
    await locks.tryAcquire();
    record('status', (await locks.status()).map(summaryOf));
    await held.release();
    await locks.tryAcquire();
  },
  async 'a leader that is stopped'({ build: { library }, self, rival, record }) {
    const stop = new AbortController();
    const leading = self
      .election('x')
      .run(({ signal }) => library.untilAborted(signal), { signal: stop.signal });
    await sleep(PROPAGATION_MS);
    const next = rival.election('x').acquire();
    stop.abort();
    await leading;
    record('the successor leads', (await next).valid);
  },
  'a leader that is stopped, and resigns': handOver((client, signal, { untilAborted }) =>
    client
      .election('x')
      .run((term) => untilAborted(term.signal).then(() => term.resign()), { signal }),
  ),
  'a leader that is stopped, resigns, and then cleans up': handOver(
    (client, signal, { untilAborted }) =>
      client.election('x').run(
        async (term) => {
          await untilAborted(term.signal);
          await term.resign();
          await sleep(2_000);
        },
        { signal },
      ),
  ),
  'an inner lock that is stopped, and releases': handOver((client, signal, { untilAborted }) =>
    client.election('x').run(
      async (term) => {
        await client.lock('y').run((held) => untilAborted(held.signal).then(() => held.release()), {
          signal: term.signal,
        });
        await term.resign();
      },
      { signal },
    ),
  ),
  'a shard that is stopped, and releases': handOver((client, signal, { untilAborted }) =>
    client
      .shards('x', { count: 1 })
      .run((shard) => untilAborted(shard.signal).then(() => shard.release()), { signal }),
  ),
  'an inner lock that races a request against the outer signal': handOver(
    (client, signal, { untilAborted }) =>
      client.election('x').run(
        (term) =>
          client
            .lock('y')
            .run(
              (held) =>
                Promise.race([untilAborted(held.signal), pause(client.clock, 60_000, held.signal)]),
              {
                signal: term.signal,
              },
            ),
        { signal },
      ),
  ),
  async 'a leader that resigns, and then throws'({ self }) {
    const leading = self.election('x').run(async (term) => {
      await term.resign();
      throw new Error('declined');
    });
    await Promise.race([Promise.allSettled([leading]), sleep(30_000)]);
  },
  async 'an election'({ self, rival, record }) {
    const first = self.election('x', { identity: 'first', priority: 1 });
    const second = rival.election('x', { identity: 'second', priority: 1 });
    const term = await first.acquire();
    await term.publish('address');
    for await (const leader of second.observe()) {
      record('leader', [leader?.identity, leader?.value]);
      break;
    }
    const next = second.acquire();
    await sleep(PROPAGATION_MS);
    record('candidates', (await first.candidates()).map(({ identity }) => identity).sort());
    record('status', summaryOf(await first.status()));
    await term.transfer('second');
    await next;
    const last = first.acquire();
    await sleep(PROPAGATION_MS);
    await second.transfer('first');
    await (await last).resign();
    await second.acquire();
    await second.resign();
    await second.close();
    record('last status', summaryOf(await first.status()));
  },
  async 'a job'({ self, rival, record }) {
    const job = self.job('x', JOB);
    void rival.job('x', JOB).run(() => sleep(100));
    await sleep(PROPAGATION_MS);
    await job.pause({ reason: 'maintenance' });
    record('status', summaryOf(await job.status()));
    await job.resume();
    await job.trigger();
    await sleep(PROPAGATION_MS);
  },
  async 'the queue of a job'({ self, rival, record }) {
    const job = self.job('x', JOB);
    void rival.job('x', JOB).run(({ tick }) => sleep(5_000).then(() => record('a tick', tick)));
    await sleep(10_000);
    await job.trigger();
    await sleep(PROPAGATION_MS);
    for (const tick of PAST_TICKS) await job.trigger({ tick, queue: true, again: true });
    record('withdrawn', await job.withdraw({ tick: PAST_TICKS[1] }));
    record(
      'queue',
      (await job.status()).queuedTicks.map(({ tick }) => tick),
    );
    await sleep(30_000);
    record('last queue', (await job.status()).queuedTicks);
  },
  async 'a trigger that is withdrawn'({ self, rival, record }) {
    const job = self.job('x', JOB);
    void rival.job('x', JOB).run(() => sleep(5_000));
    await sleep(10_000);
    await job.trigger();
    await sleep(PROPAGATION_MS);
    await job.trigger();
    record('withdrawn', [await job.withdraw(), await job.withdraw()]);
    await sleep(30_000);
  },
  async 'tryRun after a trigger'({ self, rival, record }) {
    const job = self.job('x', JOB);
    await job.tryRun(() => undefined);
    await rival.job('x', JOB).trigger();
    record('triggered', (await job.tryRun(() => undefined)) !== undefined);
  },
  async 'tryRun after a trigger of a tick'(context) {
    await callOnce(context, JOB);
    await context.rival.job('x', JOB).trigger({ tick: PAST_TICKS[0], again: true });
    await callOnce(context, JOB);
  },
  async 'tryRun less often than its schedule'({ self, record }) {
    const job = self.job('x', { every: '20s', atMost: '5s' });
    await job.tryRun(() => undefined);
    await sleep(110_000);
    await job.tryRun(() => undefined);
    record('missed', (await job.status()).missedTicks.length);
  },
  async 'a late tryRun that skips'(context) {
    // The tick is 5 s after the start of virtual time.
    const options = { ...JOB, cron: '45 16 * * * *', catchUp: 'skip' } as const;
    await callOnce(context, options);
    await sleep(90_000);
    await callOnce(context, options);
  },
  async 'tryRun with a changed cron'(context) {
    await callOnce(context, JOB);
    await callOnce(context, { ...JOB, cron: '0 18 * * *' });
  },
  async shards({ build: { library }, self, rival, record }) {
    const shards = self.shards('x', { count: 2 });
    const running = shards.run(({ signal }) => library.untilAborted(signal));
    await sleep(10_000);
    record('status', (await rival.shards('x', { count: 2 }).status()).map(summaryOf));
    await Promise.all([running, self.close()]);
  },
  async 'a group'({ self, rival, record }) {
    const group = self.group('x');
    const membership = await rival.group('x').join({ metadata: { port: 80 } });
    record(
      'members',
      (await group.members()).map(({ metadata }) => metadata),
    );
    record('status', summaryOf(await group.status()));
    for await (const { members, joined, left } of group.observe()) {
      record('change', { joined: joined.length, left: left.length });
      if (members.length === 0) break;
      await membership.leave();
    }
  },
  async 'a counter'({ self, rival, record }) {
    const counter = self.counter('x');
    record('sums', (await Promise.all([counter.add(2), rival.counter('x').add(2)])).sort());
    record('swaps', [await counter.compareAndSet(3, 7), await counter.compareAndSet(4, 8)]);
    record('value', await counter.get());
    record('status', summaryOf(await counter.status()));
  },
  async 'a latch'({ self, rival, record }) {
    const latch = self.latch('x', { count: 2 });
    const waiting = rival.latch('x', { count: 2 }).wait();
    record('remaining', [await latch.countDown(), await latch.countDown()]);
    await waiting;
    record('status', summaryOf(await latch.status()));
    await latch.reset();
    record('count', await latch.count());
  },
  async 'a barrier'({ self, rival, record }) {
    const barrier = self.barrier('x', { parties: 2 });
    const waiting = rival.barrier('x', { parties: 2 }).arrive();
    await sleep(PROPAGATION_MS);
    record('status', summaryOf(await barrier.status()));
    await Promise.all([waiting, barrier.arrive()]);
    await barrier.reset();
  },
  async redlock({ build, self, rival, record }) {
    const redlock = new build.redlock.Redlock(self);
    const lock = await redlock.acquire(['x'], 2_000);
    const extended = await redlock.extend(await lock.extend(3_000), 6_000);
    await sleep(4_000);
    record('status', summaryOf(await rival.lock('x').status()));
    await redlock.release(extended);
    await redlock.quit();
  },
};

export function* methods(): Iterable<Program> {
  for (const [name, use] of Object.entries(USES)) {
    yield overHttp(`methods: ${name}`, async ({ build, trace, server, time, connect }) => {
      const [self, rival] = [await connect('self'), await connect('rival')];
      server.degrade(LATENCY_MS, FAULTS.healthy);
      const running = trace.call(
        'the program',
        use({ build, self, rival, record: recordTo(trace) }),
      );
      const ended = running.then(
        () => true,
        () => false,
      );
      if (!(await time.settled(Promise.race([ended, sleep(MAX_DURATION_MS)]))))
        trace.violation('the program does not finish');
    });
  }

  yield overHttp('methods: the NestJS module', async ({ build, trace, time }) => {
    const { LeaseholdModule, LeaseholdHealthIndicator } = build.nest;
    const options = { kubeconfig, checkPermissions: false, releaseOnSignals: false };
    for (const module of [
      LeaseholdModule.forRoot(options),
      LeaseholdModule.forRootAsync({ useFactory: () => options }),
    ]) {
      const app = await Test.createTestingModule({ imports: [module] }).compile();
      await app.init();
      recordTo(trace)('health', await time.settled(app.get(LeaseholdHealthIndicator).isHealthy()));
      await time.settled(trace.call('close', app.close()));
    }
  });

  yield inTestCluster(
    'methods: the lock of a leader that crashes',
    async ({ build, cluster, trace }) => {
      const { untilAborted } = build.library;
      const [self, rival] = [cluster.process('self'), cluster.process('rival')];
      for (const process of [self, rival]) {
        const client = trace.wrap(process.name, process.leasehold);
        void client
          .election('x')
          .run(({ signal }) =>
            client.lock('y').run((held) => untilAborted(held.signal), { signal }),
          );
        await cluster.advance('10s');
      }
      self.crash();
      await cluster.advance('1m');
    },
  );

  // Only a TestCluster has a lock server without sockets.
  yield inTestCluster('methods: a lock server and a TestCluster', async ({ cluster, trace }) => {
    const record = recordTo(trace);
    cluster.server(SERVICE);
    for (const name of ['self', 'rival']) {
      const client = trace.wrap(name, cluster.process(name).leasehold);
      void client.server(SERVICE).readWriteLock('x').read.acquire();
      void client.server(SERVICE).semaphore('y', { permits: 1 }).acquire();
      void client.election('z').acquire();
      await cluster.advance('5s');
    }
    record('readers', cluster.holders('x', { server: SERVICE }));
    record('waiters', cluster.waiters('y', { server: SERVICE }));
    record('leader', cluster.leader('z'));
  });
}

function recordTo(trace: Trace): Context['record'] {
  return (what, value) => trace.count(`${what} is ${JSON.stringify(value)}`);
}
