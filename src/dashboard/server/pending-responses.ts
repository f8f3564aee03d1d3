import { randomUUID } from 'node:crypto';

/** The prefix of the paths that the page polls. */
export const PENDING_PATH = '/pending/';
/** The longest time for which a request of the page stays open. */
const MAX_WAIT_MS = 500;
/** A hidden tab may poll only once a minute. */
const KEEP_RESULT_MS = 300_000;

export interface JsonResponse {
  readonly status: number;
  readonly body: unknown;
}

/**
 * Keeps the responses that take long, until the page polls for them. A browser opens only six connections to one host,
 * so a few requests that stayed open, as for a holder that is slow to release, would freeze all pages.
 */
export class PendingResponses {
  /** A value is undefined while its request is being handled. */
  readonly #responses = new Map<string, JsonResponse | undefined>();

  /**
   * Returns the response if it is ready in time, and otherwise "202 Accepted" with the path to poll.
   *
   * @param response - must not reject
   */
  async defer(response: Promise<JsonResponse>): Promise<JsonResponse> {
    const late = Promise.withResolvers<undefined>();
    const timer = setTimeout(() => late.resolve(undefined), MAX_WAIT_MS);
    const ready = await Promise.race([response, late.promise]);
    clearTimeout(timer);
    if (ready) return ready;
    const path = PENDING_PATH + randomUUID();
    this.#responses.set(path, undefined);
    void response.then((result) => {
      this.#responses.set(path, result);
      setTimeout(() => this.#responses.delete(path), KEEP_RESULT_MS).unref();
    });
    return this.poll(path);
  }

  poll(path: string): JsonResponse {
    if (!this.#responses.has(path))
      return { status: 404, body: { error: 'The dashboard no longer has the result.' } };
    return this.#responses.get(path) ?? { status: 202, body: { poll: path } };
  }
}
