import type { Readable } from 'node:stream';
import { builtins } from './builtins.ts';
import { invalid } from './errors.ts';

/** What the compiler says about work that returns a generator. */
type ReadInside = 'this is read only after the work has ended: read it inside of the work';

type IsLater<T> =
  T extends AsyncIterable<unknown>
    ? // Streams and clients can be iterated, too, and can do more.
      keyof T extends keyof AsyncGenerator
      ? true
      : false
    : T extends Generator<unknown, unknown, never>
      ? true
      : false;

/** Has one element if `T` can only be read later. `any` and `never` say nothing. */
type Later<T> = 0 extends 1 & T
  ? []
  : [T] extends [never]
    ? []
    : true extends IsLater<T>
      ? [1]
      : [];

/**
 * Lets the compiler refuse work that returns a generator: the lock would be released before anybody reads it.
 */
// Inside of generic functions `T` is not known. The compiler accepts their work because it compares the length of a tuple.
export type Ended<T> = [...Later<T>]['length'] extends 1 ? ReadInside : unknown;

/**
 * Runs work that has to be over when its promise resolves, as it loses then what it holds.
 *
 * @returns what `work` returns
 * @throws what `work` throws; LeaseholdError `INVALID_ARGUMENT` if it returns a generator or a stream that is read later,
 * which is closed
 */
export async function resultOf<T>(work: () => T | Promise<T>): Promise<T> {
  const result = await work();
  const unread = typeof result === 'object' && result !== null ? unreadIn(result) : undefined;
  if (unread === undefined) return result;
  void close(result as Unread);
  throw invalid(
    `the work has returned ${unread}, which is read only after the work has ended and released what it holds: read it inside of the work, such as "for await (const row of rows()) await send(row)", or return "Array.fromAsync(rows())"`,
  );
}

/** What generators and streams have, as far as it is needed here. */
type Unread = Partial<
  Pick<Readable, 'on' | 'destroy'> & Pick<ReadableStream, 'cancel'> & Pick<AsyncGenerator, 'return'>
>;

/** Names what can only be read. Sockets, clients and cursors can be iterated, too, but work may open them for later. */
function unreadIn(result: object): string | undefined {
  // Properties of other objects may load something, or throw.
  if (!(Symbol.asyncIterator in result || Symbol.iterator in result)) return undefined;
  if (builtins.stream.isReadable(result as Readable) === true) {
    return isForLater(result as Readable) ? undefined : 'a stream';
  }
  const { next, on, return: end } = result as Record<string, unknown>;
  if (Symbol.asyncIterator in result) {
    const isIterator = typeof next === 'function' && on === undefined;
    return isIterator || keysOf(result).length === 1 ? 'an async iterable' : undefined;
  }
  // Iterators over memory have nothing to end. What a helper such as `map` reads cannot be seen.
  const isOpen = typeof next === 'function' && typeof end === 'function';
  const isHelper = Object.prototype.toString.call(result) === '[object Iterator Helper]';
  return isOpen && !isHelper ? 'a generator' : undefined;
}

/** Whether a stream has another use than to be read: an answer with its headers, or a socket. */
function isForLater(stream: Readable): boolean {
  if ('headers' in stream) return true;
  const isFed = '_transform' in stream && stream.listenerCount('unpipe') > 0;
  return 'write' in stream && !isFed;
}

/** The names of all that it has, but for those of every object. */
function keysOf(one: object): readonly unknown[] {
  const prototype = Object.getPrototypeOf(one) as object | null;
  if (prototype === null) return [];
  const own = Reflect.ownKeys(one).filter((key) => key !== 'constructor');
  return [...own, ...keysOf(prototype)];
}

async function close(unread: Unread): Promise<void> {
  try {
    if (unread.destroy) {
      // Opening it may fail even after this.
      unread.on?.('error', () => undefined);
      // What was piped into it would stay open.
      unread.on?.('unpipe', (source: Readable) => {
        if (source.listenerCount('data') === 0) void close(source);
      });
      unread.destroy();
      return;
    }
    await (unread.cancel ? unread.cancel() : unread.return?.(undefined));
  } catch {
    // Somebody reads it already, or its own end has failed.
  }
}
