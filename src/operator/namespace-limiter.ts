import { noResponse, type Outcome } from '../kube/outcome.ts';
import { MAX_SOCKETS } from '../kube/transport/sockets.ts';
import type { KubeRequest, Requests } from '../kube/transport/transport.ts';
import type { Clock } from '../util/clock.ts';
import { FairScheduler } from './fair-scheduler.ts';

const MAX_REQUESTS_PER_NAMESPACE = MAX_SOCKETS.requests / 2;
/** A request that has waited this long for its turn fails without being sent. */
const MAX_WAIT_MS = 10_000;

interface QueuedRequest {
  readonly namespace: string;
  /** Undefined once the request has been sent or has given up. */
  send: (() => Promise<unknown>) | undefined;
}

/**
 * Shares the connections between namespaces. Limiting the workers is not enough: one reconcile may ungate a hundred
 * Pods at once, and each patch may hang in a webhook.
 */
export function limitPerNamespace(requests: Requests, clock: Clock): Requests {
  const scheduler = new FairScheduler<QueuedRequest>(
    MAX_SOCKETS.requests,
    MAX_REQUESTS_PER_NAMESPACE,
  );
  const dispatch = (): void => {
    for (let next; (next = scheduler.start());) void run(next);
  };
  const run = async (queued: QueuedRequest): Promise<void> => {
    await queued.send?.();
    scheduler.finish(queued);
    dispatch();
  };
  const request = <T>(sent: KubeRequest): Promise<Outcome<T>> => {
    const namespace = /\/namespaces\/([^/]+)/.exec(sent.path)?.[1];
    if (namespace === undefined) return requests.request<T>(sent);
    return new Promise((resolve, reject) => {
      const respond = (outcome: Promise<Outcome<T>>): Promise<void> => {
        queued.send = undefined;
        cancelTimer();
        sent.signal?.removeEventListener('abort', giveUp);
        return outcome.then(resolve, reject);
      };
      const queued: QueuedRequest = { namespace, send: () => respond(requests.request<T>(sent)) };
      const giveUp = (): void => void respond(notSent(namespace));
      const cancelTimer = clock.schedule(MAX_WAIT_MS, giveUp);
      sent.signal?.addEventListener('abort', giveUp);
      scheduler.add(queued);
      dispatch();
    });
  };
  return {
    request,
    openWatch: (...args) => requests.openWatch(...args),
    close: () => requests.close(),
  };
}

function notSent(namespace: string): Promise<Outcome<never>> {
  const error = new Error(
    `the operator did not send this API request: it limits concurrent requests per namespace, and earlier requests in namespace ${namespace} took too long`,
  );
  return Promise.resolve(noResponse(error, false));
}
