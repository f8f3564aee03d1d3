import { pause, type Clock } from '../util/clock.ts';
import { isInsideWork } from '../util/works.ts';
import { checkCall } from './known-options.ts';

/**
 * Maximum delay for calls made inside work (a `run` callback). It is short because the work waits for the result while
 * `close` waits for the work.
 */
const INSIDE_WORK_MS = 500;
/**
 * Maximum delay for other calls. A limit is needed because work may be waiting for such a call, too, which cannot be
 * detected here.
 */
const OUTSIDE_MS = 5_000;

type Method = (...words: unknown[]) => unknown;
type Observed = AsyncGenerator<unknown, void, undefined>;

/**
 * Wraps the client's objects to delay the results of their methods during shutdown. An unhandled rejection would exit
 * the process, and other processes would then wait a full TTL for its locks. So while the client is closing, rejections
 * are delayed until everything is released.
 */
export class Answers {
  readonly #clock: Clock;
  readonly #passedOn = new WeakMap<object, object>();
  readonly #over = new AbortController();
  #closingSince: number | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  holdBackUntil(over: Promise<unknown>): void {
    this.#closingSince = this.#clock.now();
    void over.finally(() => this.#over.abort());
  }

  /**
   * Wraps an object so that the results of its methods pass through this class. Returns the same wrapper for the same
   * object.
   *
   * @param endsWithClient - whether the object's `run` lasts until the client is closed. Its success is then delayed,
   *   too, because the program may exit right after it
   */
  of<T extends object>(one: T, { endsWithClient = false } = {}): T {
    const known = this.#passedOn.get(one);
    if (known) return known as T;
    const passedOn = this.ofNew(one, { endsWithClient });
    this.#passedOn.set(one, passedOn);
    return passedOn;
  }

  /**
   * Like {@link wrap}, but does not cache the wrapper. For short-lived objects: millions of WeakMap entries slow the
   * garbage collector.
   */
  ofNew<T extends object>(one: T, { endsWithClient = false } = {}): T {
    const get = (_: T, key: string | symbol): unknown => {
      // Use the object itself, as its methods and getters read private fields.
      const value: unknown = Reflect.get(one, key, one);
      if (typeof value !== 'function' || key === 'constructor') return value;
      const apply = (method: Method, _this: unknown, words: unknown[]): unknown => {
        checkCall(one, String(key), words);
        const isInside = isInsideWork();
        const answer = method.apply(one, words);
        if (key === 'observe') return this.#passAllOn(answer as Observed, isInside);
        if (!(answer instanceof Promise)) return answer;
        return this.#passOn(answer, isInside, endsWithClient && key === 'run');
      };
      // A proxy preserves the method's properties, such as the calls recorded by a test spy.
      return new Proxy(value as Method, { apply });
    };
    return new Proxy<T>(one, { get });
  }

  async #passOn(answer: Promise<unknown>, isInside: boolean, isEnd: boolean): Promise<unknown> {
    try {
      const value = await answer;
      if (isEnd && !isInside) await this.#mayEnd(OUTSIDE_MS);
      return value;
    } catch (error) {
      await this.#mayEnd(isInside ? INSIDE_WORK_MS : OUTSIDE_MS);
      throw error;
    }
  }

  /** Like `#forward`, for the iterator of `observe()`, which also ends when the client closes. */
  async *#passAllOn(observed: Observed, isInside: boolean): Observed {
    try {
      yield* observed;
    } catch (error) {
      await this.#mayEnd(isInside ? INSIDE_WORK_MS : OUTSIDE_MS);
      throw error;
    }
    if (!isInside) await this.#mayEnd(OUTSIDE_MS);
  }

  /**
   * While the client is closing, waits until everything is released, or until `limit` ms after the start of `close`.
   */
  async #mayEnd(limit: number): Promise<void> {
    if (this.#closingSince === undefined) return;
    const left = this.#closingSince + limit - this.#clock.now();
    await pause(this.#clock, Math.max(0, left), this.#over.signal);
  }
}
