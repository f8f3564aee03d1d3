import type { Readable } from 'node:stream';
import { builtins } from './builtins.ts';
import { invalid } from './errors.ts';

/** The text that appears in the compiler error if a callback ("work") returns a generator. */
type ReadInside = 'this is read only after the work has ended: read it inside of the work';

type IsLazy<T> =
  T extends AsyncIterable<unknown>
    ? // Streams and database clients are also async iterables. Unlike generators, they have additional members.
      keyof T extends keyof AsyncGenerator
      ? true
      : false
    : T extends Generator<unknown, unknown, never>
      ? true
      : false;

/**
 * `[1]` if `T` is a lazily evaluated type such as a generator, and `[]` otherwise. `any` and `never` count as not lazy.
 */
type LazyMarker<T> = 0 extends 1 & T
  ? []
  : [T] extends [never]
    ? []
    : true extends IsLazy<T>
      ? [1]
      : [];

/**
 * Makes the compiler reject a callback that returns a generator, because the lock would be released before the
 * generator runs.
 */
// The check uses a tuple's length so that generic functions, in which `T` is not known yet, still compile.
export type Ended<T> = [...LazyMarker<T>]['length'] extends 1 ? ReadInside : unknown;

/**
 * Runs a callback and rejects lazy results such as generators. The lock is released when the callback resolves, so a
 * lazy result would be read without the lock.
 *
 * @returns the result of `work`
 * @throws any error of `work`; LeaseholdError `INVALID_ARGUMENT` if it returns a generator or a stream, which is then
 *   closed
 */
export async function resultOf<T>(work: () => T | Promise<T>): Promise<T> {
  const result = await work();
  const unread = typeof result === 'object' && result !== null ? describeLazy(result) : undefined;
  if (unread === undefined) return result;
  void close(result as LazyResult);
  throw invalid(
    `the work has returned ${unread}, which is read only after the work has ended and released what it holds: read it inside of the work, such as "for await (const row of rows()) await send(row)", or return "Array.fromAsync(rows())"`,
  );
}

/** The methods of generators and streams that are needed to close them. */
type LazyResult = Partial<
  Pick<Readable, 'on' | 'destroy'> & Pick<ReadableStream, 'cancel'> & Pick<AsyncGenerator, 'return'>
>;

/**
 * Returns a description such as "a stream" if the result is consumed lazily, and otherwise undefined. Sockets, clients
 * and cursors are iterable but do not count as lazy, because a callback may open them for later use.
 */
function describeLazy(result: object): string | undefined {
  // Return early for non-iterables without reading their properties: a getter may have side effects or throw.
  if (!(Symbol.asyncIterator in result || Symbol.iterator in result)) return undefined;
  if (builtins.stream.isReadable(result as Readable) === true) {
    return hasOtherUse(result as Readable) ? undefined : 'a stream';
  }
  const { next, on, return: end } = result as Record<string, unknown>;
  if (Symbol.asyncIterator in result) {
    const isIterator = typeof next === 'function' && on === undefined;
    return isIterator || keysOf(result).length === 1 ? 'an async iterable' : undefined;
  }
  // A generator has a `return()` method, unlike an iterator over an array or a Map. Iterator helpers such as `map()`
  // also have one, but they may wrap in-memory data, so they are allowed.
  const isOpen = typeof next === 'function' && typeof end === 'function';
  const isHelper = Object.prototype.toString.call(result) === '[object Iterator Helper]';
  return isOpen && !isHelper ? 'a generator' : undefined;
}

/**
 * Whether the stream is useful even if it is never read. That is true for an HTTP response, which has headers, and for
 * a socket, which can be written to.
 */
function hasOtherUse(stream: Readable): boolean {
  if ('headers' in stream) return true;
  const isFed = '_transform' in stream && stream.listenerCount('unpipe') > 0;
  return 'write' in stream && !isFed;
}

/** Returns all keys of an object, including inherited ones, except those of `Object.prototype`. */
function keysOf(one: object): readonly unknown[] {
  const prototype = Object.getPrototypeOf(one) as object | null;
  if (prototype === null) return [];
  const own = Reflect.ownKeys(one).filter((key) => key !== 'constructor');
  return [...own, ...keysOf(prototype)];
}

async function close(unread: LazyResult): Promise<void> {
  try {
    if (unread.destroy) {
      // Ignore errors: a stream that was still opening may emit one even after `destroy()`.
      unread.on?.('error', () => undefined);
      // Also close the streams that were piped into this one, which would otherwise stay open.
      unread.on?.('unpipe', (source: Readable) => {
        if (source.listenerCount('data') === 0) void close(source);
      });
      unread.destroy();
      return;
    }
    await (unread.cancel ? unread.cancel() : unread.return?.(undefined));
  } catch {
    // Ignore the failure to close: the stream is locked by another reader, or its cleanup code has thrown.
  }
}
