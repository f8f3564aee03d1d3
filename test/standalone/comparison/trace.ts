import { isPromise } from 'node:util/types';
import { isError, unlessThrown } from '../../../src/util/errors.ts';
import { VIOLATION } from './facts.ts';

type Method = (...args: unknown[]) => unknown;

/** The members of handles that a spread copy may rely on. */
const PUBLIC_MEMBERS = new Set(
  'name fence fences tick valid validFor signal releaseRequested release resign publish'.split(' '),
);

/** Callbacks whose argument the trace must leave alone, because reading a signal can change the result. */
const uninspected = new WeakSet<object>();

export function withoutInspection<T extends object>(callback: T): T {
  uninspected.add(callback);
  return callback;
}

/** Records what a program can notice of the calls that it makes. */
export class Trace {
  readonly facts: Record<string, number> = {};
  readonly #now: () => number;
  readonly #startedAt: number;

  constructor(now: () => number) {
    this.#now = now;
    this.#startedAt = now();
  }

  count(fact: string, times = 1): void {
    this.facts[fact] = (this.facts[fact] ?? 0) + times;
  }

  /** Records a broken guarantee. */
  violation(what: string): void {
    this.count(VIOLATION + what);
  }

  /** Counts the fact, and records when it happened first and last. */
  note(fact: string): void {
    const elapsed = Math.round(this.#now() - this.#startedAt);
    this.count(fact);
    this.facts[`${fact}, first at (ms)`] ??= elapsed;
    this.facts[`${fact}, last at (ms)`] = elapsed;
  }

  /** Traces the methods of `target`, and of the objects that they return, such as `lock('x')`. */
  wrap<T extends object>(path: string, target: T): T {
    return new Proxy(target, {
      get: (_, key): unknown => {
        const value: unknown = Reflect.get(target, key, target);
        if (typeof key === 'symbol') return value;
        const member = `${path}.${key}`;
        if (typeof value === 'function') return this.#method(member, target, value as Method);
        return key === 'read' || key === 'write' ? this.wrap(member, value as object) : value;
      },
    });
  }

  /** Records the outcome and the duration of a call. A failure need not be handled. */
  call<T>(path: string, call: Promise<T>): Promise<T> {
    const since = this.#now();
    const end = (outcome: string): void => {
      const longest = `${path} ${outcome}, longest (ms)`;
      this.facts[longest] = Math.max(this.facts[longest] ?? 0, Math.round(this.#now() - since));
      this.count(`${path} ${outcome}`);
    };
    call.then(
      (value) => {
        end(value === undefined ? 'resolves' : 'returns a value');
        this.inspect(path, value);
      },
      (error: unknown) => end(`fails with ${codeOf(error)}`),
    );
    return call;
  }

  /** Records how the value can be copied, and when its signal aborts, if it is a handle or a signal. */
  inspect(path: string, value: unknown): void {
    if (typeof value !== 'object' || value === null) return;
    const signal: unknown = value instanceof AbortSignal ? value : Reflect.get(value, 'signal');
    if (!(signal instanceof AbortSignal)) return;
    this.facts[`${path} has a handle that can be cloned`] ??= Number(isCloneable(value));
    for (const key of Object.keys(value).filter((one) => PUBLIC_MEMBERS.has(one)))
      this.facts[`${path} has a handle with own ${key}`] = 1;
    const onAbort = (): void => this.note(`${path} aborts with ${codeOf(signal.reason)}`);
    if (signal.aborted) onAbort();
    // A listener on the signal itself would turn each drain into work that gets the crash delay.
    else AbortSignal.any([signal]).addEventListener('abort', onAbort, { once: true });
  }

  #method(path: string, target: object, method: Method): Method {
    return (...given) => {
      const args = given.map((one) =>
        typeof one === 'function' ? this.#callback(path, one as Method) : one,
      );
      const result = method.apply(target, args);
      if (isPromise(result)) return this.call(path, result);
      const isPrimitive = typeof result === 'object' && result && !(Symbol.asyncIterator in result);
      return isPrimitive ? this.wrap(path, result) : result;
    };
  }

  #callback(path: string, callback: Method): Method {
    return (...args) => {
      this.note(`${path} starts its callback`);
      if (!uninspected.has(callback)) this.inspect(path, args[0]);
      return callback(...args);
    };
  }
}

function isCloneable(value: object): boolean {
  return unlessThrown(() => structuredClone(value)) !== undefined;
}

function codeOf(error: unknown): string {
  if (!isError(error)) return typeof error;
  return 'code' in error && typeof error.code === 'string' ? error.code : error.name;
}
