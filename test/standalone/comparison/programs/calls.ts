/** Crosses each entry point with what its callback does, and with what happens meanwhile. */
import { setImmediate } from 'node:timers/promises';
import { of } from 'rxjs';
import type { TestProcess } from '../../../../src/testing/index.ts';
import { deleteSessions, SERVICE } from '../../contract/protected-work.ts';
import { inTestCluster, type Program, type Stage } from '../stage.ts';
import { ENTRY_POINTS, type Work } from './entry-points.ts';

const WORKS = {
  'waits for its signal':
    ({ build }) =>
    (handle) =>
      build.library.untilAborted(handle().signal),
  'rejects on its signal':
    ({ build }) =>
    (handle) =>
      build.library.untilAborted(handle().signal).then(() => Promise.reject(new Error('aborted'))),
  'ignores its signal':
    ({ sleep }) =>
    () =>
      sleep(8_000),
  'never ends': () => () => new Promise(() => undefined),
  returns:
    ({ sleep }) =>
    (handle) =>
      sleep(100).then(() => handle().signal.aborted),
  throws:
    ({ sleep }) =>
    (handle) =>
      sleep(100).then(() => Promise.reject(new Error('declined', { cause: handle() }))),
  'returns an Observable': () => () => of(1),
  'returns a generator': () =>
    function* () {
      yield 1;
    },
} satisfies Record<string, (stage: Stage) => Work>;

interface Situation {
  /** Prepares a rival, which has begun the same call. */
  readonly before?: (rival: TestProcess, stage: Stage) => Promise<void> | void;
  /** Happens 3 s into the call. */
  readonly during?: (self: TestProcess, stage: Stage, rival: TestProcess) => Promise<void> | void;
}

const SITUATIONS = {
  alone: {},
  'closed meanwhile': {
    during: (self, { trace }) => void trace.call('self close', self.leasehold.close()),
  },
  'behind a live rival': { before: () => undefined },
  'behind a dead rival': {
    async before(rival, { cluster }) {
      rival.crash();
      await cluster.advance('10s');
    },
  },
  'behind a rival that crashes': {
    before: () => undefined,
    during: (_, __, rival) => rival.crash(),
  },
  'behind a rival that closes': {
    before: () => undefined,
    during: (_, __, rival) => void rival.leasehold.close(),
  },
  'in an outage': {
    async during(self, { cluster }) {
      self.disconnect();
      await cluster.advance('28s');
      self.reconnect();
    },
  },
  paused: {
    async during(self, { cluster }) {
      self.pause();
      await cluster.advance('28s');
      self.resume();
    },
  },
  'without its session': { during: (self, { cluster }) => deleteSessions(cluster, self) },
} satisfies Record<string, Situation>;

/** A short-lived process closes as soon as its call has ended, and a long-lived one a minute later. */
const LIFETIMES = { 'long-lived': 60_000, 'short-lived': 4_000 };

export function* calls(isFull: boolean): Iterable<Program> {
  for (const [api, enter] of Object.entries(ENTRY_POINTS))
    for (const [behavior, workOf] of Object.entries(WORKS))
      for (const [situation, steps] of Object.entries<Situation>(SITUATIONS))
        for (const [lifetime, remainingMs] of Object.entries(LIFETIMES)) {
          // Apart from the crash delay, a rejection behaves like the other ends in each situation.
          const isCrossed = isFull && behavior !== 'rejects on its signal';
          if (!isCrossed && !isQuick(behavior, situation, lifetime)) continue;
          yield inTestCluster(`${api}: ${behavior}, ${situation}, ${lifetime}`, async (stage) => {
            const { cluster, trace } = stage;
            if (api.includes('lock server')) cluster.server(SERVICE);
            const [self, rival] = [cluster.process('self'), cluster.process('rival')];
            const start = (process: TestProcess, work: Work): void =>
              void trace.call(
                `${process.name} call`,
                enter(process.leasehold, traced(stage, process.name, work), stage),
              );
            await cluster.advance('3s');
            if (steps.before) {
              start(rival, WORKS['waits for its signal'](stage));
              await cluster.advance('2s');
              await steps.before(rival, stage);
            }
            start(self, workOf(stage));
            await cluster.advance('3s');
            await steps.during?.(self, stage, rival);
            await cluster.advance(remainingMs);
            void trace.call('self last close', self.leasehold.close());
            await cluster.advance('1m');
          });
        }
}

/** The quick run has each behavior and each situation for each entry point, but not all of their pairs. */
function isQuick(behavior: string, situation: string, lifetime: string): boolean {
  if (lifetime === 'short-lived')
    return behavior === 'returns' && situation === 'behind a dead rival';
  return behavior === 'waits for its signal' || ['alone', 'closed meanwhile'].includes(situation);
}

function traced({ trace }: Stage, process: string, work: Work): Work {
  return (handleOf) => {
    trace.note(`${process} starts its work`);
    return work(() => {
      const handle = handleOf();
      trace.inspect(`${process} work`, handle);
      return handle;
    });
  };
}

/** An application's test of a busy lock, whose teardown awaits `close()` without moving the time. */
export function* teardowns(): Iterable<Program> {
  for (const [api, enter] of Object.entries(ENTRY_POINTS)) {
    yield inTestCluster(
      `${api}: behind a dead rival, closed while the time stands still`,
      async (stage) => {
        const { cluster, trace } = stage;
        if (api.includes('lock server')) cluster.server(SERVICE);
        const [self, rival] = [cluster.process('self'), cluster.process('rival')];
        void trace.call(
          'rival call',
          enter(rival.leasehold, WORKS['waits for its signal'](stage), stage),
        );
        await cluster.advance('5s');
        rival.crash();
        await cluster.advance('5s');
        void trace.call(
          'self call',
          enter(self.leasehold, () => undefined, stage),
        );
        await cluster.advance('6s');
        void trace.call('self close', self.leasehold.close());
        for (let turn = 0; turn < 10; turn += 1) await setImmediate();
      },
    );
  }
}
