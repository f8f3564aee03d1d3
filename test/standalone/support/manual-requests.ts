import { vi } from 'vitest';
import { noResponse, type Outcome, type Refused } from '../../../src/kube/outcome.ts';
import type { KubeRequest, Requests } from '../../../src/kube/transport/requests.ts';
import { VirtualHost } from '../../../src/testing/virtual/host.ts';
import { VirtualTime } from '../../../src/testing/virtual/time.ts';

export const DONE = { kind: 'done', body: {}, serverTime: undefined } as const;

export function refused(status: number): Refused {
  return { kind: 'refused', status, reason: '', message: '', causes: [], retryAfter: undefined };
}

/** A transport in virtual time, whose responses the test chooses. */
export class ManualRequests implements Requests {
  readonly time = new VirtualTime();
  readonly clock = new VirtualHost(this.time);
  readonly #startedAt = this.time.now;
  readonly sent: (KubeRequest & { readonly at: number })[] = [];
  readonly openWatch = vi.fn<Requests['openWatch']>();
  readonly dropConnections = vi.fn();
  readonly close = vi.fn();
  /** If this returns undefined, the request stays open until it is aborted. */
  respond: (request: KubeRequest) => Outcome<unknown> | undefined;

  constructor(respond: ManualRequests['respond']) {
    this.respond = respond;
  }

  get elapsedMs(): number {
    return this.time.now - this.#startedAt;
  }

  request<T>(request: KubeRequest): Promise<Outcome<T>> {
    this.sent.push({ ...request, at: this.elapsedMs });
    request.onSent?.();
    const outcome = this.respond(request) as Outcome<T> | undefined;
    return new Promise((resolve) => {
      if (outcome) resolve(outcome);
      else request.signal?.addEventListener('abort', () => resolve(noResponse('aborted')));
    });
  }
}
