import type { Readable } from 'node:stream';
import { builtins } from '../util/builtins.ts';
import { invalid, unlessThrown } from '../util/errors.ts';

/** Identifies the class `Observable` of RxJS without importing it. */
const OBSERVABLE_METHODS = ['subscribe', 'pipe', 'forEach', '_subscribe'];

const OBSERVABLE_PROBLEM =
  'the work has returned an Observable, which would run after your callback has ended and released its lock or leadership, or never: return "lastValueFrom(observable)", or "{ observable }" if it needs no lock';

/** The text that appears in the compiler error if a callback ("work") returns a generator. */
type ReadInside = 'this is read only after the work has ended: read it inside of the work';

type IsLazy<T> =
  T extends AsyncIterable<unknown>
    ? // Streams and database clients are async iterables too, but they have more keys than `AsyncGenerator`.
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
 * Makes the compiler reject a callback that returns a generator. The generator's code would run only after the lock has
 * been released.
 */
// Test the length of a tuple instead of testing `T` directly. A direct test would not compile inside a generic
// function, where `T` is not known yet.
export type Ended<T> = [...LazyMarker<T>]['length'] extends 1 ? ReadInside : unknown;

/**
 * Throws if a callback has returned a lazy result such as a generator. The lock is released when the callback resolves,
 * so the caller would read a lazy result without the lock.
 *
 * @throws LeaseholdError `INVALID_ARGUMENT` for a generator or a stream, which is then closed, or a cold Observable
 */
export function checkResult(result: unknown): void {
  if (typeof result !== 'object' || result === null) return;
  // This also rejects `of(value)`, which cannot be told from `defer(work)`.
  if (unlessThrown(() => isColdObservable(result))) throw invalid(OBSERVABLE_PROBLEM);
  const unread = describeLazy(result);
  if (unread === undefined) return;
  void close(result as LazyResult);
  throw invalid(
    `the work has returned ${unread}, which is lazy, and would be read after your callback has ended and released its lock or leadership: read it inside of the callback, such as "for await (const row of rows()) await send(row)", or return "Array.fromAsync(rows())"`,
  );
}

/**
 * Whether the value is an RxJS Observable that starts its work on subscription. Subclasses such as Subjects, stores and
 * clients do not count. Neither do connectable Observables, such as the result of Nest's `ClientProxy.emit()`, which
 * has already been sent. The result of `pipe()` or `asObservable()` counts like its `source`.
 */
function isColdObservable(value: object): boolean {
  const prototype = Object.getPrototypeOf(value) as object | null;
  const isPlain = prototype && OBSERVABLE_METHODS.every((key) => Object.hasOwn(prototype, key));
  if (!isPlain || 'connect' in value) return false;
  const { source } = value as { source?: object };
  return !source || isColdObservable(source);
}

/** A generator or a stream. The type lists only the methods that are needed to close such an object. */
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
  // Detect a generator by its `return()` method, which iterators over an array or a Map do not have. The results of
  // iterator helpers such as `map()` have that method too. They are allowed, because their source may be in-memory
  // data.
  const isOpen = typeof next === 'function' && typeof end === 'function';
  const isHelper = Object.prototype.toString.call(result) === '[object Iterator Helper]';
  return isOpen && !isHelper ? 'a generator' : undefined;
}

/**
 * Whether the stream is useful to a caller that never reads from it. For example, an HTTP response has headers, and a
 * socket is writable.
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
      // Also close the source streams that were piped into this stream. Otherwise those sources would stay open.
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
