import { pause, type Clock } from '../util/clock.ts';
import { isInsideWork } from '../util/task-tracker.ts';
import { checkCall } from './known-options.ts';

/**
 * Maximum delay for calls made inside work (a `run` callback). It is short because the work waits for the result while
 * `close` waits for the work.
 */
const MAX_DELAY_INSIDE_WORK_MS = 500;
/**
 * Maximum delay for other calls. A limit is needed because work may be waiting for such a call, too, which cannot be
 * detected here.
 */
const MAX_DELAY_MS = 5_000;

type Method = (...args: unknown[]) => unknown;
type Observed = AsyncGenerator<unknown, void, undefined>;

/**
 * Wraps the client's objects to delay the results of their methods during shutdown. An unhandled rejection would exit
 * the process, and other processes would then wait a full TTL for its locks. So while the client is closing, rejections
 * are delayed until everything is released.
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
   * Wraps an object so that the results of its methods pass through this class. Returns the same wrapper for the same
   * object.
   *
   * @param endsWithClient - whether the object's `run` lasts until the client is closed. Its success is then delayed,
   *   too, because the program may exit right after it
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
      // Use the object itself, as its methods and getters read private fields.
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

  /** Like `#forward`, for the iterator of `observe()`, which also ends when the client closes. */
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
   * While the client is closing, waits until everything is released, or until `limit` ms after the start of `close`.
   */
  async #untilSafeToExit(limit: number): Promise<void> {
    if (this.#closingSince === undefined) return;
    const left = this.#closingSince + limit - this.#clock.now();
    await pause(this.#clock, Math.max(0, left), this.#released.signal);
  }
}
