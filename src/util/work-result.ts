import type { Readable } from 'node:stream';
import { builtins } from './builtins.ts';
import { invalid } from './errors.ts';

/** The text that appears in the compiler error for work that returns a generator. */
type ReadInside = 'this is read only after the work has ended: read it inside of the work';

type IsLazy<T> =
  T extends AsyncIterable<unknown>
    ? // Streams and clients are async iterables, too, but have more members than a generator.
      keyof T extends keyof AsyncGenerator
      ? true
      : false
    : T extends Generator<unknown, unknown, never>
      ? true
      : false;

/**
 * A tuple with one element if `T` is evaluated lazily, and an empty one otherwise. `any` and `never` count as not lazy.
 */
type LazyMarker<T> = 0 extends 1 & T
  ? []
  : [T] extends [never]
    ? []
    : true extends IsLazy<T>
      ? [1]
      : [];

/** Makes the compiler reject work that returns a generator: the lock would be released before the generator is read. */
// In generic functions `T` is unknown. Comparing the length of a tuple makes the compiler accept their work anyway.
export type Ended<T> = [...LazyMarker<T>]['length'] extends 1 ? ReadInside : unknown;

/**
 * Runs work that must be finished when its promise resolves, because its lock is released then.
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
 * Describes a result that is consumed lazily, or returns undefined. Sockets, clients and cursors are iterable, too, but
 * are allowed: work may open them for later use.
 */
function describeLazy(result: object): string | undefined {
  // Do not access properties of other objects: a getter may have side effects or throw.
  if (!(Symbol.asyncIterator in result || Symbol.iterator in result)) return undefined;
  if (builtins.stream.isReadable(result as Readable) === true) {
    return hasOtherUse(result as Readable) ? undefined : 'a stream';
  }
  const { next, on, return: end } = result as Record<string, unknown>;
  if (Symbol.asyncIterator in result) {
    const isIterator = typeof next === 'function' && on === undefined;
    return isIterator || keysOf(result).length === 1 ? 'an async iterable' : undefined;
  }
  // In-memory iterators have no `return` method. Iterator helpers such as `map` have one, but their source is unknown,
  // so they are allowed.
  const isOpen = typeof next === 'function' && typeof end === 'function';
  const isHelper = Object.prototype.toString.call(result) === '[object Iterator Helper]';
  return isOpen && !isHelper ? 'a generator' : undefined;
}

/** Whether a stream has another use than being read: an HTTP response with headers, or a socket. */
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
      // The stream may still emit an error from opening after it was destroyed.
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
    // The stream already has a reader, or its cleanup has failed.
  }
}
