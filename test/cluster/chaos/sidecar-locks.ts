import { randomUUID } from 'node:crypto';
import { Agent, request } from 'node:http';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { LeaseholdError, type LeaseholdErrorCode } from '../../../src/util/errors.ts';
import type { Held } from '../../../src/index.ts';

/**
 * A query parameter that tells the sidecar how long to keep a lock without a renewal. A worker that stops renewing
 * loses its lock after this time, even if its sidecar is alive.
 */
const HOLD = 'hold=3s';
const DEFAULT_WAIT = '1h';
const RETRY_MS = 100;
const RELEASE_MS = 3_000;

/** A response of the sidecar, which describes either a held lock or an error. */
interface SidecarResponse {
  readonly status: number;
  readonly fence: string;
  /** How much longer the lock is valid, in seconds. */
  readonly heldFor: number;
  readonly waited: number;
  readonly code: LeaseholdErrorCode;
  readonly message: string;
}

interface WaitOptions {
  /** In milliseconds. */
  readonly timeout?: number;
  readonly signal?: AbortSignal;
}

/** Acquires locks through a sidecar, as programs in other languages do: see docs/guides/sidecar.md. */
export class SidecarLocks {
  readonly #port: number;
  readonly #agent = new Agent({ keepAlive: true });

  constructor(port: number) {
    this.#port = port;
  }

  /**
   * @param how - the query parameter that selects the lock mode, such as `mode=read` or `permits=4`
   * @throws LeaseholdError `TIMEOUT`, `ABORTED`
   */
  async acquire(name: string, how: string, { timeout, signal }: WaitOptions = {}): Promise<Held> {
    const wait = timeout === undefined ? DEFAULT_WAIT : `${Math.ceil(timeout)}ms`;
    const limits = timeout === undefined ? [] : [AbortSignal.timeout(Math.ceil(timeout))];
    const over = AbortSignal.any([...(signal ? [signal] : []), ...limits]);
    for (let id = randomUUID(); ;) {
      const { status, held, error } = await this.#take(name, id, `${how}&wait=${wait}`, over);
      if (held) return held;
      const isAborted = signal?.aborted === true;
      if (over.aborted || status === 423) {
        void this.release(name, id);
        throw new LeaseholdError(isAborted ? 'ABORTED' : 'TIMEOUT', `${name} was not granted`);
      }
      // The lock was granted but has already been lost, so retry with a new ID.
      if (status === 410) id = randomUUID();
      else if (status !== 503) throw error;
      await pause(RETRY_MS, over);
    }
  }

  /** @throws LeaseholdError with the library's codes, or `SERVER_UNREACHABLE` if the sidecar does not respond */
  async tryAcquire(name: string, how: string): Promise<Held | undefined> {
    const id = randomUUID();
    const { status, held, error } = await this.#take(name, id, `${how}&wait=0`);
    if (held || status === 423) return held;
    void this.release(name, id);
    // Status 410 means that the sidecar acquired the lock but lost it again before responding. This happens if the
    // sidecar was suspended.
    if (status === 410) return undefined;
    throw error;
  }

  /**
   * Releases the lock. Resolves when the sidecar responds, or gives up if the sidecar stays unreachable for
   * `RELEASE_MS`.
   */
  async release(name: string, id: string): Promise<void> {
    const over = AbortSignal.timeout(RELEASE_MS);
    while (!over.aborted && !(await this.send('DELETE', pathOf(name, id), over))) {
      await pause(RETRY_MS, over);
    }
  }

  /** Sends an HTTP request to the sidecar. Resolves with undefined if there was no response. */
  send(method: string, path: string, signal?: AbortSignal): Promise<SidecarResponse | undefined> {
    return new Promise((resolve) => {
      const options = { port: this.#port, method, path, agent: this.#agent };
      const outgoing = request({ ...options, ...(signal && { signal }) }, (response) => {
        const parsed = text(response).then((body) => JSON.parse(body) as SidecarResponse);
        const { statusCode: status = 0 } = response;
        parsed.then(
          (reply) => resolve({ ...reply, status }),
          () => resolve(undefined),
        );
      });
      outgoing.on('error', () => resolve(undefined));
      outgoing.end();
    });
  }

  async #take(
    name: string,
    id: string,
    query: string,
    signal?: AbortSignal,
  ): Promise<{ readonly status: number; readonly held?: Held; readonly error: LeaseholdError }> {
    const sent = performance.now();
    const path = `/locks/${encodeURIComponent(name)}?id=${id}&${HOLD}&${query}`;
    const reply = await this.send('POST', path, signal);
    const { status = 503, code = 'SERVER_UNREACHABLE', message = 'no answer' } = reply ?? {};
    const error = new LeaseholdError(code, message);
    if (reply?.status !== 200) return { status, error };
    return { status, error, held: new SidecarHold(this, name, id, reply, sent) };
  }
}

/**
 * A lock that was acquired through the sidecar. This process keeps renewing the lock until the lock is released or
 * lost.
 */
class SidecarHold implements Held {
  readonly name: string;
  readonly fence: bigint;
  readonly releaseRequested = new AbortController().signal;
  readonly #locks: SidecarLocks;
  readonly #id: string;
  readonly #lost = new AbortController();
  readonly #released = new AbortController();
  #until = 0;

  constructor(locks: SidecarLocks, name: string, id: string, reply: SidecarResponse, sent: number) {
    this.name = name;
    this.fence = BigInt(reply.fence);
    this.#locks = locks;
    this.#id = id;
    this.#extend(reply, sent);
    void this.#renew();
  }

  get signal(): AbortSignal {
    return this.#lost.signal;
  }

  get valid(): boolean {
    return this.validFor > 0;
  }

  get validFor(): number {
    if (this.#lost.signal.aborted || this.#released.signal.aborted) return 0;
    return Math.max(0, this.#until - performance.now());
  }

  extend(): never {
    throw new Error('the sidecar has no route that moves atMost');
  }

  async release(): Promise<void> {
    this.#released.abort();
    await this.#locks.release(this.name, this.#id);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  #extend({ waited, heldFor }: SidecarResponse, sent: number): void {
    this.#until = sent + (waited + heldFor) * 1_000;
  }

  async #renew(): Promise<void> {
    while (this.valid) {
      await pause(this.validFor / 3, this.#released.signal);
      const sent = performance.now();
      const limit = AbortSignal.timeout(Math.ceil(this.validFor / 2));
      const reply = await this.#locks.send('PUT', pathOf(this.name, this.#id), limit);
      if (reply?.status === 200) this.#extend(reply, sent);
      if (reply?.status === 410) break;
    }
    if (this.#released.signal.aborted) return;
    this.#lost.abort(new LeaseholdError('LOST', `${this.name} was lost`));
  }
}

function pathOf(name: string, id: string): string {
  return `/locks/${encodeURIComponent(name)}/${id}`;
}

async function pause(milliseconds: number, signal: AbortSignal): Promise<void> {
  await sleep(milliseconds, undefined, { signal }).catch(() => undefined);
}
