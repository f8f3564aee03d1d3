import type { Clock } from '../../../src/util/clock.ts';
import type { Outcome } from '../../../src/kube/outcome.ts';
import type { KubeRequest, Requests } from '../../../src/kube/transport/requests.ts';
import type { Report } from '../../../src/operator/events/report.ts';
import { done, refused } from '../sim/world/responses.ts';

export const OK = done({}, 0);
export const FORBIDDEN = refused(403, 'Forbidden', 'no');

const FINISHED = Date.UTC(2026, 0, 1, 11, 30);
const PROOF = {
  pod: 'billing-0',
  podUid: 'pod-uid',
  container: 'main',
  containerID: 'containerd://one',
  reason: 'OOMKilled',
  exitCode: 137,
  sessionStart: FINISHED - 60_000,
  finishedAt: FINISHED,
};
export const SESSION = { namespace: 'billing', name: 'billing-0-1f9a3c21', uid: 'session-uid' };
export const revoked: Report = {
  type: 'revoked',
  session: SESSION,
  by: 'container-terminated',
  proof: PROOF,
  tookMs: 3,
};
export const settled: Extract<Report, { type: 'settled' }> = {
  type: 'settled',
  namespace: 'billing',
  lock: 'invoices',
  lockUid: 'lock-uid',
  holders: [{ id: 'c01dbe77-4', session: 'billing-1-c01dbe77' }],
  session: SESSION,
  proof: PROOF,
  held: true,
  tookMs: 20,
};

export const doubtful: Extract<Report, { type: 'doubtful' }> = {
  type: 'doubtful',
  namespace: 'billing',
  lease: SESSION.name,
  holder: 'billing-0',
  why: 'end',
  proof: PROOF,
};

export const released: Report = {
  type: 'released',
  namespace: 'shop',
  lease: 'controller',
  leaseUid: 'lease-uid',
  proof: {
    ...PROOF,
    holder: 'billing-0_x',
    acquireTime: FINISHED - 60_000,
    renewTime: FINISHED - 2_000,
  },
  tookMs: 12,
};

export function labelled(change: 'set' | 'removed'): Report {
  return { type: 'leader-label', change, namespace: 'shop', pod: 'web-0', election: 'web' };
}

/**
 * A clock that advances only when the test sets `time`. The wall time starts one second after `FINISHED`, which is the
 * termination time of the fixture container.
 */
export class ManualClock implements Clock {
  time = 0;
  now(): number {
    return this.time;
  }
  wall(): number {
    return FINISHED + 1_000 + this.time;
  }
  schedule(): () => void {
    return () => undefined;
  }
}

/** A fake transport that records requests and responds to them with a callback. */
export class FakeRequests implements Requests {
  readonly sent: KubeRequest[] = [];
  readonly #respond: (request: KubeRequest) => Outcome<unknown>;
  constructor(respond: (request: KubeRequest) => Outcome<unknown> = () => OK) {
    this.#respond = respond;
  }
  request<T>(request: KubeRequest): Promise<Outcome<T>> {
    this.sent.push(request);
    return Promise.resolve(this.#respond(request) as Outcome<T>);
  }
  openWatch(): Promise<Outcome<never>> {
    return Promise.resolve(FORBIDDEN);
  }
  close(): void {
    // There are no connections to close.
  }
}

/** Waits until all pending promise callbacks have run. */
export function drain(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}
