import { SpanStatusCode, trace } from '@opentelemetry/api';
import { beforeEach, describe, expect, it } from 'vitest';
import { untilAborted, type Leasehold, type LockServer } from '../../../../src/index.ts';
import { serve } from '../../../../src/lock-server/server/serve.ts';
import { InstrumentedCluster, type Client } from './instrumented-cluster.ts';
import { registerSdk, type EndedSpan, type Sdk } from './sdk.ts';

const JOB = { every: '1m', atMost: '10s' };

let sdk: Sdk;
let cluster: InstrumentedCluster;
let client: Client;
let leasehold: Leasehold;

beforeEach(async () => {
  sdk = await registerSdk();
  cluster = new InstrumentedCluster();
  client = await cluster.client('a');
  ({ leasehold } = client);
});

function inSpan<T>(name: string, work?: () => T): Promise<Awaited<T> | undefined> {
  const tracer = trace.getTracer('application');
  return tracer.startActiveSpan(name, (span) =>
    Promise.try(() => work?.()).finally(() => span.end()),
  );
}

/** Runs the program in the span `request`, and waits for its clean-up. */
async function request(program: () => Promise<unknown>): Promise<void> {
  await cluster.time.settled(inSpan('request', program).catch(() => undefined));
  await cluster.time.advance(10_000);
}

function query(): Promise<unknown> {
  return inSpan('query');
}

function idle({ signal }: { signal: AbortSignal }): Promise<void> {
  return untilAborted(signal);
}

function pathOf({ name, parentSpanContext }: EndedSpan): string {
  if (!parentSpanContext) return name;
  const parent = sdk.spans.find((span) => span.spanContext().spanId === parentSpanContext.spanId);
  return `${parent ? pathOf(parent) : 'an open span'} > ${name}`;
}

function named(prefix: string): EndedSpan[] {
  return sdk.spans.filter(({ name }) => name.startsWith(prefix));
}

function paths(prefix: string): string[] {
  return named(prefix).map(pathOf).toSorted();
}

function errors(prefix: string): unknown[] {
  return named(prefix).map(({ attributes, status }) => [attributes['error.type'], status.code]);
}

describe.for(['a Lease', 'a lock server'])('the hold of a lock on %s', (backend) => {
  const isServed = backend === 'a lock server';
  const HOLD = isServed ? 'hold orders' : 'hold x';
  let locks: Leasehold | LockServer;

  beforeEach(async () => {
    locks = isServed ? leasehold.server('orders') : leasehold;
    if (!isServed) return;
    const server = await cluster.client('server', { telemetry: { observe: () => undefined } });
    void serve(server.leasehold, 'orders', { signal: new AbortController().signal });
    await cluster.time.advance(5_000);
  });

  it.for<[string, () => Promise<unknown>]>([
    ['run', () => locks.lock('x').run(query)],
    ['tryRun', () => locks.lock('x').tryRun(query)],
    ['a semaphore', () => locks.semaphore('x', { permits: 2 }).run(query)],
    ['a read lock', () => locks.readWriteLock('x').read.run(query)],
    [
      'a reentrant call',
      () => locks.lock('x').run(() => locks.lock('x').run(query, { reentrant: true })),
    ],
    [
      'a query builder that starts when it is awaited',
      () => locks.lock('x').run(() => ({ then: (done: () => void) => void query().then(done) })),
    ],
  ])('is the parent of the queries of %s', async ([, program]) => {
    await request(program);
    expect(paths('')).toEqual([
      'request',
      `request > ${HOLD.replace('hold', 'acquire')}`,
      `request > ${HOLD}`,
      `request > ${HOLD} > query`,
    ]);
    expect(named('hold')[0]?.attributes).toEqual({
      'leasehold.lock': 'x',
      ...(isServed && { 'leasehold.server': 'orders' }),
    });
  });

  it('is no parent after acquire()', async () => {
    await request(async () => {
      await using _ = await locks.lock('x').acquire();
      await query();
    });
    expect([...paths('hold'), ...paths('query')]).toEqual([`request > ${HOLD}`, 'request > query']);
  });

  it('does not join its queries into one trace if the caller is in none', async () => {
    await cluster.time.settled(locks.lock('x').run(() => query().then(query)));
    expect([...paths('hold'), ...paths('query')]).toEqual([HOLD, 'query', 'query']);
  });

  it('belongs to its own caller if the lock passes on within the process', async () => {
    const use = (): Promise<void> => locks.lock('x').run(() => client.sleep(10));
    await cluster.time.settled(Promise.all([inSpan('first', use), inSpan('second', use)]));
    expect(paths('hold')).toEqual([`first > ${HOLD}`, `second > ${HOLD}`]);
  });

  it('has no error if the callback throws', async () => {
    await request(() => locks.lock('x').run(() => Promise.reject(new Error('not found'))));
    expect(errors('hold')).toEqual([[undefined, SpanStatusCode.UNSET]]);
  });

  it('ends once with EXPIRED', async () => {
    await request(() => locks.lock('x').run(idle, { atMost: '1s' }));
    expect(errors('hold')).toEqual([['EXPIRED', SpanStatusCode.ERROR]]);
  });

  it.for(['run', 'acquire'])('ends once with LOST after %s', async (method) => {
    const cutOff = (held: { signal: AbortSignal }): Promise<void> => {
      client.host.cut = true;
      return idle(held);
    };
    const lock = locks.lock('x');
    await request(() => (method === 'run' ? lock.run(cutOff) : lock.acquire().then(cutOff)));
    expect(errors('hold')).toEqual([['LOST', SpanStatusCode.ERROR]]);
  });

  it('ends for each reader when a shared lock is lost', async () => {
    const { read } = locks.readWriteLock('x');
    void client.sleep(1_000).then(() => (client.host.cut = true));
    await request(() => Promise.allSettled([read.run(idle), read.run(idle)]));
    expect(named('hold')).toHaveLength(2);
    expect(sdk.open.size).toBe(0);
  });

  it('ends after a downgrade', async () => {
    const lock = locks.readWriteLock('x');
    await request(() =>
      lock.write.run(async (held) => {
        await using _ = await lock.downgrade(held);
        await query();
      }),
    );
    expect(paths('query')).toEqual([`request > ${HOLD} > query`]);
    expect(sdk.open.size).toBe(0);
  });
});

it('the holds of lockAll are siblings, and the last is the parent of the queries', async () => {
  await request(() => leasehold.lockAll(['y', 'x']).run(query));
  expect(paths('hold')).toEqual(['request > hold x', 'request > hold y']);
  expect(paths('query')).toEqual(['request > hold y > query']);
});

it('a term has no span, so each lock in it is a trace of its own', async () => {
  const election = leasehold.election('controller');
  void election.run(async (term) => {
    await inSpan('step', () => leasehold.lock('x').run(query));
    await idle(term);
  });
  await cluster.time.advance(1_000);
  await cluster.time.settled(election.close());
  expect(paths('')).toEqual(['step', 'step > acquire x', 'step > hold x', 'step > hold x > query']);
});

describe('the span of a run', () => {
  it('starts a trace in job.run, even if the call is in one', async () => {
    void inSpan('start', () => leasehold.job('report', JOB).run(query));
    await cluster.time.advance(120_000);
    expect(paths('query')).toEqual(['run report > query', 'run report > query']);
    expect(new Set(named('run').map((span) => span.spanContext().traceId)).size).toBe(2);
  });

  it('stays in the trace of the caller of tryRun', async () => {
    const job = leasehold.job('report', JOB);
    await request(() => job.tryRun(() => leasehold.lock('x').run(query)));
    expect(paths('query')).toEqual(['request > run report > hold x > query']);
    expect(named('run')[0]?.attributes).toEqual({
      'leasehold.job': 'report',
      'leasehold.tick': '2026-01-01T00:16:00.000Z',
      'leasehold.try': 1,
      'leasehold.fence': expect.stringMatching(/^\d+$/) as string,
      'leasehold.outcome': 'done',
    });
  });

  it.for([
    ['failed', () => Promise.reject(new Error('no paper'))],
    ['timed-out', () => new Promise<void>(() => undefined)],
  ] as const)('has the error %s', async ([outcome, work]) => {
    await request(() => leasehold.job('report', JOB).tryRun(work));
    expect(errors('run')).toEqual([[outcome, SpanStatusCode.ERROR]]);
  });
});

it.for(['start', 'end'] as const)(
  'a processor that throws at the %s of a span breaks no lock or job, and is reported once',
  async (moment) => {
    const job = leasehold.job('report', JOB);
    await request(async () => {
      sdk.failsAt = moment;
      const run = await job.tryRun(() => leasehold.lock('x').run(() => 'done'));
      delete sdk.failsAt;
      await inSpan(String(run?.value));
    });
    expect(named('done')).toHaveLength(1);
    expect(await cluster.time.settled(leasehold.lock('x').status())).toMatchObject({ held: false });
    expect(client.warnings).toEqual([expect.stringContaining('broken processor')]);
  },
);
