import { pause, type Clock } from '../util/clock.ts';
import { isInsideWork } from '../util/task-tracker.ts';
import { checkCall } from './known-options.ts';

/**
 * The maximum time for which shutdown delays the rejection of a call made inside a `run()` callback. It is short
 * because the callback waits for that call, and `close()` waits for the callback.
 */
const MAX_DELAY_INSIDE_WORK_MS = 500;
/**
 * The maximum time for which shutdown delays the result of a call made outside of `run()`. A `run()` callback may
 * indirectly wait for such a call, so without a limit `close()` could deadlock.
 */
const MAX_DELAY_MS = 5_000;

type Method = (...args: unknown[]) => unknown;
type Observed = AsyncGenerator<unknown, void, undefined>;

/**
 * Wraps locks, elections and other primitives, and delays their rejections while the client is closing, until all locks
 * are released. Otherwise an unhandled rejection could exit the process early, and other processes would wait a full
 * TTL for its locks.
 */
export class ShutdownProxy {
  readonly #clock: Clock;
  readonly #wrappers = new WeakMap<object, object>();
  readonly #released = new AbortController();
  #closingSince: number | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  delayUntil(released: Promise<unknown>): void {
    this.#closingSince = this.#clock.now();
    void released.finally(() => this.#released.abort());
  }

  /**
   * Returns a proxy that delays the object's rejections during shutdown. Returns the same proxy for the same object.
   *
   * @param endsWithClient - whether the object's `run()` lasts until the client is closed. If so, its successful result
   *   is delayed too, because the application may exit as soon as `run()` returns
   */
  wrap<T extends object>(target: T, { endsWithClient = false } = {}): T {
    const cached = this.#wrappers.get(target);
    if (cached) return cached as T;
    const wrapper = this.wrapUncached(target, { endsWithClient });
    this.#wrappers.set(target, wrapper);
    return wrapper;
  }

  /**
   * Like {@link wrap}, but does not cache the wrapper. For short-lived objects: millions of WeakMap entries slow the
   * garbage collector.
   */
  wrapUncached<T extends object>(target: T, { endsWithClient = false } = {}): T {
    const get = (_: T, key: string | symbol): unknown => {
      // Use the target as the receiver instead of the proxy, because a proxy has no access to private fields.
      const value: unknown = Reflect.get(target, key, target);
      if (typeof value !== 'function' || key === 'constructor') return value;
      const apply = (method: Method, _this: unknown, args: unknown[]): unknown => {
        checkCall(target, String(key), args);
        const isInside = isInsideWork();
        const result = method.apply(target, args);
        if (key === 'observe') return this.#forwardAll(result as Observed, isInside);
        if (!(result instanceof Promise)) return result;
        return this.#forward(result, isInside, endsWithClient && key === 'run');
      };
      // A proxy preserves the method's properties, such as the calls recorded by a test spy.
      return new Proxy(value as Method, { apply });
    };
    return new Proxy<T>(target, { get });
  }

  async #forward(result: Promise<unknown>, isInside: boolean, isEnd: boolean): Promise<unknown> {
    try {
      const value = await result;
      if (isEnd && !isInside) await this.#untilSafeToExit(MAX_DELAY_MS);
      return value;
    } catch (error) {
      await this.#untilSafeToExit(isInside ? MAX_DELAY_INSIDE_WORK_MS : MAX_DELAY_MS);
      throw error;
    }
  }

  /**
   * Forwards the iterator of `observe()`. During shutdown it delays the iterator's error or end, as `#forward()` does
   * for a promise.
   */
  async *#forwardAll(observed: Observed, isInside: boolean): Observed {
    try {
      yield* observed;
    } catch (error) {
      await this.#untilSafeToExit(isInside ? MAX_DELAY_INSIDE_WORK_MS : MAX_DELAY_MS);
      throw error;
    }
    if (!isInside) await this.#untilSafeToExit(MAX_DELAY_MS);
  }

  /**
   * If the client is closing, waits until all locks are released, but no longer than `limit` ms after `close()` was
   * called.
   */
  async #untilSafeToExit(limit: number): Promise<void> {
    if (this.#closingSince === undefined) return;
    const left = this.#closingSince + limit - this.#clock.now();
    await pause(this.#clock, Math.max(0, left), this.#released.signal);
  }
}
