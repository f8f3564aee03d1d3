import { once } from 'node:events';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { emitProcessWarning } from '../../../src/client/log.ts';
import { untilAborted, type Duration, type Leasehold } from '../../../src/index.ts';
import { TestCluster, type TestProcess } from '../../../src/testing/index.ts';
import { pause } from '../../../src/util/clock.ts';

type Work = (hold: { readonly signal: AbortSignal }) => Promise<unknown>;
type Run = (client: Leasehold, work: Work, options: { signal: AbortSignal }) => Promise<unknown>;

const JOB = { every: '1m', atMost: '1h', catchUp: 'last' } as const;
const DELAY = { lockDelay: '60s' } as const;
const RUNS = {
  election: (client, work, options) => client.election('x').run(work, options),
  job: (client, work, options) => client.job('x', JOB).run(work, options),
  shard: (client, work, options) => client.shards('x', { count: 1 }).run(work, options),
  lock: (client, work) => client.lock('x').run(work),
  semaphore: (client, work) => client.semaphore('x', { permits: 1 }).run(work),
  lockAll: (client, work) => client.lockAll(['x']).run(work),
  served: (client, work) => client.server('locks').lock('x').run(work),
} satisfies Record<string, Run>;

const hang = (): Promise<never> => new Promise(() => undefined);
const stopAtOnce: Work = ({ signal }) => untilAborted(signal);

function throwAfterSignal(errorOf: (reason: unknown) => unknown): Work {
  return async ({ signal }) => {
    await untilAborted(signal);
    throw errorOf(signal.reason);
  };
}

/** Returns a process whose work has started. */
async function working(run: Run, work: Work, exitOnStuckWork: boolean | Duration = false) {
  const cluster = new TestCluster();
  onTestFinished(() => cluster[Symbol.asyncDispose]());
  if (run === RUNS.served) cluster.server('locks');
  const first = cluster.process('first', { exitOnStuckWork });
  const stop = new AbortController();
  const started = Promise.withResolvers<AbortSignal>();
  const start: Work = (hold) => {
    started.resolve(hold.signal);
    return work(hold);
  };
  const result = run(first.leasehold, start, { signal: stop.signal }).catch(
    (error: unknown) => error,
  );
  return { cluster, first, stop, result, signal: await cluster.settled(started.promise) };
}

function editLease({ handler }: TestCluster, method: string, name: string, body = ''): void {
  const url = `/apis/coordination.k8s.io/v1/namespaces/default/leases/${name}`;
  const authorization = `Bearer ${handler.tokens.ofUser('admin')}`;
  const headers = { authorization, 'content-type': 'application/merge-patch+json' };
  handler.handle({ method, url, headers, body });
}

function revokeSession(cluster: TestCluster, { events }: TestProcess): void {
  const name = events.find((event) => event.type === 'session-started')?.session ?? '';
  editLease(cluster, 'PATCH', name, JSON.stringify({ spec: { holderIdentity: '' } }));
}

function reportsOf({ events }: TestProcess) {
  return events.filter(({ type }) => ['work-stuck', 'teardown-failed', 'exiting'].includes(type));
}

function exitsOf({ events }: TestProcess) {
  return events.filter(({ type }) => type === 'exiting');
}

/** What a process without a logger prints. */
function warningsOf({ events }: TestProcess): string {
  const emit = vi.spyOn(process, 'emitWarning').mockReturnValue();
  for (const event of events) emitProcessWarning(event);
  const text = emit.mock.calls.map(([warning]) => String(warning)).join('\n');
  emit.mockRestore();
  return text;
}

describe.each([
  ['election', 'election', 4_000],
  ['job', 'job', 2_400],
  ['shard', 'shard', 2_400],
  ['lock', 'lock', 2_400],
  ['semaphore', 'lock', 2_400],
  ['lockAll', 'lock', 2_400],
  ['served', 'lock', 2_400],
] as const)('%s', (primitive, kind, exitAfterMs) => {
  const run: Run = RUNS[primitive];

  it('warns once of work that outlives a loss, and does not exit with the option off', async () => {
    const { cluster, first } = await working(run, hang);
    first.disconnect();
    await cluster.advance('2m');
    expect(reportsOf(first)).toMatchObject([
      { type: 'work-stuck', kind, waitedMs: 5_000, isHeld: false },
    ]);
    expect(warningsOf(first)).toMatch(/is still running 5\.0 s .* (overlap|beside) .*untilAborted/);
  });

  it('exits before the work of another process starts', async () => {
    const { cluster, first, stop } = await working(run, hang, true);
    first.disconnect();
    const atTakeover = Promise.withResolvers<unknown>();
    const takeOver: Work = () => {
      atTakeover.resolve(exitsOf(first));
      return hang();
    };
    void run(cluster.process('second').leasehold, takeOver, { signal: stop.signal });
    expect(await cluster.settled(atTakeover.promise)).toMatchObject([
      { kind, waitedMs: exitAfterMs, isHeld: false },
    ]);
  });

  it.each(['a loss', 'close()'])(
    'neither warns nor exits if the work stops after %s',
    async (cause) => {
      const { cluster, first, signal } = await working(run, stopAtOnce, true);
      if (cause === 'a loss') first.disconnect();
      else void first.leasehold.close();
      await cluster.advance('2m');
      expect(signal.aborted).toBe(true);
      expect(reportsOf(first)).toEqual([]);
    },
  );

  it('warns only once during close(), and exits after 30 s', async () => {
    const { cluster, first } = await working(run, hang, true);
    void first.leasehold.close();
    await cluster.advance('1m');
    expect(warningsOf(first)).toContain('close() has waited');
    expect(reportsOf(first)).toMatchObject([
      { type: 'exiting', kind, waitedMs: 30_000, isHeld: true },
    ]);
  });

  it('exits if the hold is lost during an unlimited step-down', async () => {
    const { cluster, first } = await working(run, hang, Infinity);
    void first.leasehold.close();
    await cluster.advance('1m');
    expect(exitsOf(first)).toEqual([]);
    first.disconnect();
    await cluster.advance('15s');
    expect(exitsOf(first)).toMatchObject([{ kind, isHeld: false }]);
  });

  it('gives the work 1 s after a pause that outlasted the TTL', async () => {
    const { cluster, first } = await working(run, hang, true);
    first.pause();
    await cluster.advance('1m');
    first.resume();
    await cluster.advance('10s');
    expect(exitsOf(first)).toMatchObject([{ waitedMs: 1_000 }]);
  });
});

describe.each(['election', 'job', 'shard'] as const)('step-down: %s', (kind) => {
  it('says what stuck work blocks, and exits after the given duration', async () => {
    const { cluster, first, stop } = await working(RUNS[kind], hang, '10s');
    stop.abort();
    await cluster.advance('1m');
    expect(reportsOf(first)).toMatchObject([
      { type: 'work-stuck', kind, isHeld: true },
      { type: 'exiting', kind, waitedMs: 10_000 },
    ]);
    expect(warningsOf(first)).toMatch(/so no other \w+ can/);
  });

  it('reports an error of the teardown', async () => {
    const error = new TypeError('the teardown broke');
    const { cluster, first, stop } = await working(
      RUNS[kind],
      throwAfterSignal(() => error),
      true,
    );
    stop.abort();
    await cluster.advance('1m');
    expect(reportsOf(first)).toMatchObject([{ type: 'teardown-failed', kind, stack: error.stack }]);
    expect(warningsOf(first)).toContain(error.message);
  });

  it.each<[string, (reason: unknown) => unknown]>([
    ["the signal's reason", (reason) => reason],
    ['an AbortError', () => new DOMException('aborted', 'AbortError')],
    ['a wrapped abort', (cause) => new Error('the query failed', { cause })],
  ])('does not report %s', async (_, errorOf) => {
    const { cluster, first, stop, result } = await working(RUNS[kind], throwAfterSignal(errorOf));
    stop.abort();
    await cluster.settled(result);
    expect(reportsOf(first)).toEqual([]);
  });
});

describe.each<[string, Run]>([
  ['lock', (client, work) => client.lock('x', DELAY).run(work)],
  ['semaphore', (client, work) => client.semaphore('x', { permits: 1, ...DELAY }).run(work)],
  ['lockAll', (client, work) => client.lockAll(['x', 'y'], DELAY).run(work)],
])('%s with a lockDelay', (_, run) => {
  it.each(['failed renewals', 'a revocation'])(
    'exits late in the delay after %s, but before the takeover',
    async (cause) => {
      const { cluster, first, stop } = await working(run, hang, true);
      if (cause === 'failed renewals') first.disconnect();
      else revokeSession(cluster, first);
      const takeOver: Work = () => Promise.resolve(exitsOf(first));
      const next = run(cluster.process('second').leasehold, takeOver, stop);
      await cluster.advance('45s');
      expect(reportsOf(first)).toContainEqual(expect.objectContaining({ type: 'work-stuck' }));
      expect(exitsOf(first)).toEqual([]);
      expect(await cluster.settled(next)).toHaveLength(1);
    },
  );

  it('exits 1 s after its Lease was deleted, which skips the delay', async () => {
    const { cluster, first } = await working(run, hang, true);
    editLease(cluster, 'DELETE', 'x');
    await cluster.advance('1m');
    expect(exitsOf(first)).toMatchObject([{ waitedMs: 1_000 }]);
  });
});

describe('a leader', () => {
  it.each<[string, Work, number]>([
    ['is reported if it waits with once()', ({ signal }) => once(signal, 'abort'), 1],
    ['leads again if it waits with untilAborted()', stopAtOnce, 2],
  ])('that resigns during its start %s', async (_, wait, terms) => {
    const start: PromiseWithResolvers<void> = Promise.withResolvers();
    const { cluster, first } = await working(RUNS.election, (term) =>
      start.promise.then(() => wait(term)),
    );
    void first.leasehold.election('x').resign();
    await cluster.advance('1s');
    start.resolve();
    await cluster.advance('1m');
    expect(first.events.filter(({ type }) => type === 'leading')).toHaveLength(terms);
    expect(reportsOf(first)).toHaveLength(terms === 1 ? 1 : 0);
  });

  it('warns of a lost term without a logger', async () => {
    const { cluster, first } = await working(RUNS.election, stopAtOnce);
    first.disconnect();
    await cluster.advance('1m');
    expect(warningsOf(first)).toContain('lost leadership of election x');
  });

  it('has 1 s to stop after a pause that ends just before the takeover', async () => {
    const { cluster, first } = await working(RUNS.election, hang, true);
    const leftMs = first.leasehold.election('x').leadership?.validFor ?? NaN;
    first.pause();
    await cluster.advance(leftMs + 4_900);
    first.resume();
    await cluster.advance('1m');
    expect(exitsOf(first)).toMatchObject([{ waitedMs: 1_000 }]);
  });

  it('that is unhealthy and stuck exits before its successor leads', async () => {
    let isHealthy = true;
    const run: Run = (client, work) => client.election('x', { health: () => isHealthy }).run(work);
    const { cluster, first } = await working(run, hang, Infinity);
    isHealthy = false;
    const next = cluster.process('second').leasehold.election('x').acquire();
    expect(await cluster.settled(next.then(() => exitsOf(first)))).toHaveLength(1);
  });
});

it.each(['lock', 'election'] as const)(
  'exits 1 s after the Lease of a stuck %s was deleted',
  async (kind) => {
    const { cluster, first } = await working(RUNS[kind], hang, true);
    editLease(cluster, 'DELETE', 'x');
    await cluster.advance('1m');
    expect(exitsOf(first)).toMatchObject([{ kind, waitedMs: 1_000 }]);
  },
);

it.each<[string, Run, number]>([
  ['lock', (client, work) => client.lock('x').run(work, { atMost: '10s' }), 4_000],
  ['job', (client, work) => client.job('x', { ...JOB, atMost: '10s' }).run(work), 4_000],
])('exits if the work of a %s ignores atMost', async (kind, run, waitedMs) => {
  const { cluster, first } = await working(run, hang, true);
  await cluster.advance('1m');
  expect(exitsOf(first)).toMatchObject([{ kind, waitedMs }]);
});

it('reports the late error of an abandoned run', async () => {
  await using cluster = new TestCluster();
  const first = cluster.process('first', { exitOnStuckWork: false });
  const running = first.leasehold.job('x', { every: '1h', atMost: '10s' }).tryRun(async () => {
    await pause(first.leasehold.clock, 30_000);
    throw new Error('late');
  });
  await expect(cluster.settled(running)).rejects.toMatchObject({ code: 'TIMEOUT' });
  await cluster.advance('1m');
  expect(reportsOf(first)).toMatchObject([
    { type: 'work-stuck' },
    { type: 'teardown-failed', error: 'late' },
  ]);
});

describe('a lock', () => {
  it('passes an error of the teardown to the caller', async () => {
    const error = new TypeError('the teardown broke');
    const { cluster, first, result } = await working(
      RUNS.lock,
      throwAfterSignal(() => error),
    );
    first.disconnect();
    expect(await cluster.settled(result)).toBe(error);
  });

  it('monitors work whose signal aborts before its first await', async () => {
    const run: Run = (client, work) =>
      client.lock('x').run((held) => {
        void client.close();
        return work(held);
      });
    const { cluster, first } = await working(run, hang, true);
    await cluster.advance('1m');
    expect(exitsOf(first)).toHaveLength(1);
  });

  it('from acquire() never causes an exit', async () => {
    const run: Run = async (client, work) => work(await client.lock('x').acquire());
    const { cluster, first, signal } = await working(run, hang, true);
    first.disconnect();
    await cluster.advance('1m');
    expect(signal.aborted).toBe(true);
    expect(reportsOf(first)).toEqual([]);
  });
});

it.each([
  [10, "For seconds, write '10s'"],
  [0, "give true, or at least '1s'"],
  ['yes', 'exitOnStuckWork is "yes"'],
])('rejects exitOnStuckWork: %s', async (exitOnStuckWork, message) => {
  await using cluster = new TestCluster();
  expect(() => cluster.process('first', { exitOnStuckWork })).toThrow(message);
});

it('the report of a stuck leader names only the locks that its own work still waits for', async () => {
  await using cluster = new TestCluster();
  const busy = ['unrelated', 'aborted', 'oldest', 'later'];
  await cluster.settled(cluster.process('holder').leasehold.lockAll(busy).acquire());
  const leader = cluster.process('leader');
  const { leasehold } = leader;
  const wait = (name: string, options = {}) =>
    leasehold
      .lock(name)
      .run(hang, options)
      .catch(() => undefined);
  void wait('unrelated');
  void leasehold
    .election('x')
    .run(({ signal }) =>
      Promise.all([
        wait('aborted', { signal }),
        wait('granted'),
        wait('oldest'),
        wait('later'),
        wait('later'),
      ]),
    );
  await cluster.advance('1s');
  void leasehold.election('x').resign();
  await cluster.advance('1m');
  expect(warningsOf(leader)).toContain('it is waiting for lock oldest and 1 more.');
});

it('names the inner lock whose work has not got the signal of a stuck leader', async () => {
  await using cluster = new TestCluster();
  const leader = cluster.process('leader');
  const { leasehold } = leader;
  void leasehold.lock('unrelated').run(hang);
  void leasehold
    .election('x')
    .run(({ signal }) =>
      Promise.all([
        leasehold.lock('stopped').run(hang, { signal }),
        leasehold.lock('finished').run(() => undefined),
        leasehold.lock('import').run(hang),
      ]),
    );
  await cluster.advance('1s');
  void leasehold.election('x').resign();
  await cluster.advance('1m');
  expect(warningsOf(leader)).toMatch(/working under lock import\. .* run\(work, \{ signal \}\)/);
});
