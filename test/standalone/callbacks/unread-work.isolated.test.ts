import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { createReadStream } from 'node:fs';
import { Socket } from 'node:net';
import { PassThrough, Readable, Transform } from 'node:stream';
import { createGzip } from 'node:zlib';
import { DatabaseSync } from 'node:sqlite';
import { BehaviorSubject, connectable, defer, lastValueFrom, map, of, Subject } from 'rxjs';
import { describe, expect, expectTypeOf, it } from 'vitest';
import type { Leasehold, Lock } from '../../../src/index.ts';
import { Redlock } from '../../../src/adapters/redlock/index.ts';
import { TestCluster } from '../../../src/testing/index.ts';
import { failure } from '../support/diagnostics.ts';

/**
 * A callback for `run()` that may return anything. This type bypasses the compile-time check of the result, to simulate
 * a JavaScript caller.
 */
type Work = () => unknown;
type Run = (client: Leasehold, work: Work) => Promise<unknown>;

const JOB = { every: '1h', atMost: '10m' } as const;
const COLD = defer(() => of(1)).pipe(map<number, string>(String));

const RUNS: Record<string, Run> = {
  'a lock': (client, work) => client.lock('a').run(work),
  'a read lock': (client, work) => client.readWriteLock('a').read.run(work),
  'a write lock': (client, work) => client.readWriteLock('a').write.run(work),
  'several locks': (client, work) => client.lockAll(['a', 'b']).run(work),
  'a semaphore': (client, work) => client.semaphore('permits', { permits: 1 }).run(work),
  'a lock of a lock server': (client, work) => client.server('orders').lock('a').run(work),
  'permits of a lock server': (client, work) =>
    client.server('orders').semaphore('permits', { permits: 1 }).run(work),
  'an election': (client, work) => client.election('leader').run(work),
  'a tick of a job': (client, work) => client.job('report', JOB).tryRun(work),
  'a redlock lock': (client, work) =>
    new Redlock(client).using(['a'], 5_000, async () => Promise.resolve(work())),
};

async function* rows(): AsyncGenerator<number> {
  yield await Promise.resolve(1);
}

it.each(Object.entries(RUNS))(
  '%s rejects and releases everything if the callback returns a generator',
  async (_, run) => {
    await using cluster = new TestCluster();
    cluster.server('orders');
    const { leasehold } = cluster.process('first');
    const refused = run(leasehold, rows).catch((error: unknown) => error);
    expect(await cluster.settled(refused)).toEqual(
      failure('INVALID_ARGUMENT', /read it inside of the callback/),
    );
    for (const name of ['a', 'b', 'permits']) expect(cluster.holders(name)).toEqual([]);
    expect(cluster.holders('a', { server: 'orders' })).toEqual([]);
    expect(cluster.holders('permits', { server: 'orders' })).toEqual([]);
    expect(cluster.leader('leader')).toBeUndefined();
  },
);

it.each(Object.entries(RUNS))(
  '%s rejects if the callback returns a cold Observable',
  async (_, run) => {
    await using cluster = new TestCluster();
    cluster.server('orders');
    const { leasehold } = cluster.process('first');
    const rejected = run(leasehold, () => COLD).catch((error: unknown) => error);
    expect(await cluster.settled(rejected)).toEqual(failure('INVALID_ARGUMENT', /lastValueFrom/));
  },
);

it('run() returns the value of a cold Observable with lastValueFrom()', async () => {
  expect(await outcomeOf(() => lastValueFrom(COLD))).toBe('1');
});

it(
  'a job or shard callback that returns a generator is reported as failed',
  { tags: 'long' },
  async () => {
    await using cluster = new TestCluster();
    const { leasehold, events } = cluster.process('first');
    const work: Work = rows;
    void leasehold.job('report', JOB).run(work);
    void leasehold.shards('orders', { count: 1 }).run(work);
    await cluster.advance('1h');
    const error = expect.stringMatching(/^the work has returned an async iterable/) as string;
    expect(events).toContainEqual(expect.objectContaining({ type: 'run-failed', error }));
    expect(events).toContainEqual(expect.objectContaining({ type: 'shard-failed', error }));
  },
);

async function outcomeOf(work: Work): Promise<unknown> {
  await using cluster = new TestCluster();
  const { leasehold } = cluster.process('first');
  const running = leasehold.lock('a').run(work);
  return await cluster.settled(running.catch((error: unknown) => error));
}

const THIS_FILE = import.meta.filename;
const endless = (): ReadableStream<string> =>
  new ReadableStream({ pull: (controller) => controller.enqueue('row') });

describe('run() fails and closes a lazy callback result, which would be read after the lock is released:', () => {
  it.each<[string, Work]>([
    ['a generator', function* () {}],
    ['an object that can only be iterated', () => ({ [Symbol.asyncIterator]: rows })],
    [
      'an iterator without a class',
      () => ({ next: () => Promise.resolve(), [Symbol.asyncIterator]: rows }),
    ],
    [
      'an iterator that cannot be closed',
      () => ({
        next: () => Promise.resolve(),
        [Symbol.asyncIterator]: rows,
        destroy: () => {
          throw new Error('it is closed already');
        },
      }),
    ],
    ['rows of a database', () => new DatabaseSync(':memory:').prepare('SELECT 1').iterate()],
    ['a web stream', endless],
    ['the body of a Response', () => new Response('rows').body],
  ])('%s', async (_, work) => {
    expect(await outcomeOf(work)).toMatchObject({ code: 'INVALID_ARGUMENT' });
  });

  it('a partly consumed generator', async () => {
    let isClosed = false;
    const generator = (function* () {
      try {
        yield 1;
        yield 2;
      } finally {
        isClosed = true;
      }
    })();
    generator.next();
    expect(await outcomeOf(() => generator)).toMatchObject({ code: 'INVALID_ARGUMENT' });
    expect(isClosed).toBe(true);
  });

  it('a stream', async () => {
    const stream = createReadStream(THIS_FILE);
    expect(await outcomeOf(() => stream)).toMatchObject({ code: 'INVALID_ARGUMENT' });
    expect(stream.destroyed).toBe(true);
  });

  it('a stream whose file does not exist, without an unhandled error', async () => {
    const stream = createReadStream(`${THIS_FILE}.missing`);
    expect(await outcomeOf(() => stream)).toMatchObject({ code: 'INVALID_ARGUMENT' });
    await new Promise<void>((resolve) =>
      stream.closed ? resolve() : stream.once('close', () => resolve()),
    );
  });

  it('the last stream of a pipeline (the source streams are closed too)', async () => {
    const source = createReadStream(THIS_FILE);
    const work = (): Readable => source.pipe(createGzip()).pipe(new PassThrough());
    expect(await outcomeOf(work)).toMatchObject({ code: 'INVALID_ARGUMENT' });
    await (source.closed || once(source, 'close'));
    expect(source.destroyed).toBe(true);
  });
});

/** Calls the iterator helper `values.map(String)`, which older TypeScript libs do not declare. */
function mapped(values: Iterator<number>): unknown {
  return Reflect.apply(Reflect.get(values, 'map') as () => unknown, values, [String]);
}

class Page {
  readonly rows = [1];
  readonly [Symbol.asyncIterator] = rows;
}

describe("run() returns the callback's result unchanged if that result is", () => {
  it.each<[string, unknown]>([
    ['an array', [1]],
    ['an in-memory iterator', new Map([[1, 2]]).values()],
    ['an iterator helper over in-memory data', mapped([1].values())],
    ['a set', new Set([1])],
    ['an async-iterable page of results', new Page()],
    ['a Response with an unread body', new Response('rows')],
    ['a socket', new Socket()],
    ['a writable stream', new Transform()],
    ['a hash', createHash('sha256').update('rows')],
    ['an object that contains a generator', { rows: rows() }],
    ['an object that contains an Observable', { observable: of(1) }],
    ['a Subject', new Subject()],
    [
      'a view of a Subject',
      new BehaviorSubject(1).asObservable().pipe(map<number, string>(String)),
    ],
    ['a connectable Observable', connectable(of(1))],
    ['a client that can subscribe', { subscribe: rows, pipe: rows }],
    ['an object without a prototype', Object.create(null)],
    ['a function', rows],
    ['null', null],
  ])('%s', async (_, value) => {
    expect(await outcomeOf(() => value)).toBe(value);
  });

  it('an object that throws on access to unknown properties, such as a strict configuration', async () => {
    const strict = new Proxy(
      {},
      {
        get(_, key) {
          if (key === 'then') return undefined;
          throw new ReferenceError(`there is no setting ${String(key)}`);
        },
      },
    );
    expect((await outcomeOf(() => strict)) === strict).toBe(true);
  });

  it('a proxy that hides its prototype', async () => {
    const opaque = new Proxy({}, { getPrototypeOf: () => expect.unreachable() });
    expect((await outcomeOf(() => opaque)) === opaque).toBe(true);
  });

  it('an object with lazy getters (the getters are not called)', async () => {
    let isRead = false;
    const page = {
      get next() {
        isRead = true;
        return undefined;
      },
    };
    expect((await outcomeOf(() => page)) === page).toBe(true);
    expect(isRead).toBe(false);
  });

  it('a stream that has ended, or was destroyed', async () => {
    const ended = Readable.from(['row']).resume();
    await once(ended, 'end');
    expect(await outcomeOf(() => ended)).toBe(ended);
    const destroyed = createReadStream(THIS_FILE).destroy();
    expect(await outcomeOf(() => destroyed)).toBe(destroyed);
  });
});

it('TypeScript rejects run() callbacks that return generators or async iterables, and infers other result types', () => {
  const programs = async (lock: Lock, client: Leasehold): Promise<void> => {
    // @ts-expect-error -- an async generator
    await lock.run(rows);
    // @ts-expect-error -- a promise of an async generator
    await lock.run(async () => Promise.resolve(rows()));
    // @ts-expect-error -- a generator
    await lock.run(function* () {});
    // @ts-expect-error -- a plain async iterable
    await lock.run((): AsyncIterable<number> => rows());
    // @ts-expect-error -- a generator in some cases
    await lock.run(() => (lock.name === '' ? undefined : rows()));
    // @ts-expect-error -- a semaphore
    await client.semaphore('a', { permits: 1 }).run(rows);
    // @ts-expect-error -- several locks
    await client.lockAll(['a']).run(rows);
    // @ts-expect-error -- an election
    await client.election('a').run(rows);
    // @ts-expect-error -- the ticks of a job
    await client.job('a', JOB).run(rows);
    // @ts-expect-error -- one run of a job
    await client.job('a', JOB).tryRun(rows);
    // @ts-expect-error -- the work of shards
    await client.shards('a', { count: 1 }).run(rows);
    // @ts-expect-error -- a lock of redlock
    await new Redlock(client).using(['a'], 1, async () => Promise.resolve(rows()));

    expectTypeOf(await lock.run(async ({ fence }) => Promise.resolve(fence))).toBeBigInt();
    expectTypeOf(await lock.run(JSON.parse.bind(JSON, '1', undefined))).toBeAny();
    expectTypeOf(await lock.run((): unknown => 1)).toBeUnknown();
    expectTypeOf(lock.run(() => undefined)).toEqualTypeOf<Promise<undefined>>();
    expectTypeOf(lock.run((): void => undefined)).toEqualTypeOf<Promise<void>>();
    expectTypeOf(lock.run((): never => process.exit())).toEqualTypeOf<Promise<never>>();
    expectTypeOf(await lock.run(() => new Map<number, 1>().keys())).toExtend<Iterator<number>>();
    expectTypeOf(await lock.run(() => Readable.from([]))).toEqualTypeOf<Readable>();
    expectTypeOf(await lock.run(async () => fetch('/'))).toEqualTypeOf<Response>();
    const mutex: { run<T>(work: () => Promise<T>): Promise<T> } = lock;
    const fake: Pick<Lock, 'run'> = { run: async (work) => work(await lock.acquire()) };
    await Promise.all([under(mutex.run.bind(mutex)), under((work) => fake.run(work))]);
    async function under<T>(run: (work: () => Promise<T>) => Promise<T>): Promise<T> {
      return run(async () => lock.run(work<T>));
    }
  };
  expect(programs).toBeTypeOf('function');
});

declare function work<T>(): Promise<T>;

/** Checks at compile time that generic wrappers around `run` are accepted. */
export class Generic<Key, Value extends object> {
  readonly #values = new Map<Key, Value>();
  readonly #lock: Lock;

  constructor(lock: Lock) {
    this.#lock = lock;
  }

  get(key: Key): Promise<Value | undefined> {
    return this.#lock.run(() => this.#values.get(key));
  }

  all<T>(each: (value: Value) => T): Promise<T[]> {
    return this.#lock.run(() => [...this.#values.values()].map(each));
  }

  around<Args extends unknown[], T>(call: (...args: Args) => Promise<T>) {
    return (...args: Args): Promise<T> => this.#lock.run(() => call(...args));
  }

  field<Field extends keyof Value>(value: Value, field: Field): Promise<Value[Field]> {
    return this.#lock.run(() => value[field]);
  }
}
