import { pause, type Clock } from '../util/clock.ts';
import { isInsideWork } from '../util/works.ts';
import { checkCall } from './known-options.ts';

/** Work that waits for the answer cannot end without it, and `close` waits for the work: so it comes soon. */
const INSIDE_WORK_MS = 500;
/** Work may also wait for a call that was made outside of it, which is not visible here. */
const OUTSIDE_MS = 5_000;

type Method = (...words: unknown[]) => unknown;
type Observed = AsyncGenerator<unknown, void, undefined>;

/**
 * Passes results of the client's calls on. An unhandled rejection ends the process, and others then wait a TTL for
 * what it holds. So while the client closes, rejections are held back until everything is released.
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
   * Wraps an object so that the results of its methods pass through here. The same object always
   * has the same wrapper.
   *
   * @param endsWithClient - its `run` goes on until the client is closed, so its success is held
   * back, too: the program may end after it
   */
  of<T extends object>(one: T, { endsWithClient = false } = {}): T {
    const known = this.#passedOn.get(one);
    if (known) return known as T;
    const passedOn = this.ofNew(one, { endsWithClient });
    this.#passedOn.set(one, passedOn);
    return passedOn;
  }

  /** The same for an object that nobody asks for again: millions of them in a weak map slow the garbage collector. */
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
      // A proxy keeps the properties of the method, such as the calls that a spy of a test has recorded.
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

  /** An observation also ends when the client closes. */
  async *#passAllOn(observed: Observed, isInside: boolean): Observed {
    try {
      yield* observed;
    } catch (error) {
      await this.#mayEnd(isInside ? INSIDE_WORK_MS : OUTSIDE_MS);
      throw error;
    }
    if (!isInside) await this.#mayEnd(OUTSIDE_MS);
  }

  /** Resolves when the process may end. */
  async #mayEnd(limit: number): Promise<void> {
    if (this.#closingSince === undefined) return;
    const left = this.#closingSince + limit - this.#clock.now();
    await pause(this.#clock, Math.max(0, left), this.#over.signal);
  }
}
