import { noResponse, type Outcome } from '../kube/outcome.ts';
import { RequestSemaphore } from '../kube/transport/request-semaphore.ts';
import { MAX_SOCKETS } from '../kube/transport/sockets.ts';
import type { KubeRequest, Requests } from '../kube/transport/transport.ts';
import type { Clock } from '../util/clock.ts';

const MAX_REQUESTS_PER_NAMESPACE = MAX_SOCKETS.requests / 2;
/** A request that has waited this long for its turn fails without being sent. */
const MAX_WAIT_MS = 10_000;

/**
 * Limits the concurrent requests for each namespace to half of the connections. Limiting the workers is not enough: one
 * reconcile may ungate a hundred Pods at once, and each patch may hang in a webhook.
 */
export function limitPerNamespace(requests: Requests, clock: Clock): Requests {
  const limits = new Map<string, { readonly semaphore: RequestSemaphore; users: number }>();
  const request = <T>(sent: KubeRequest): Promise<Outcome<T>> => {
    const namespace = /\/namespaces\/([^/]+)/.exec(sent.path)?.[1];
    if (namespace === undefined) return requests.request<T>(sent);
    const limit = limits.get(namespace) ?? {
      semaphore: new RequestSemaphore(MAX_REQUESTS_PER_NAMESPACE, clock),
      users: 0,
    };
    limits.set(namespace, limit);
    limit.users += 1;
    const send = (isPermitted: boolean): Promise<Outcome<T>> => {
      const sending = isPermitted ? requests.request<T>(sent) : notSent(namespace);
      void sending.then(() => {
        if (isPermitted) limit.semaphore.release();
        limit.users -= 1;
        if (limit.users === 0) limits.delete(namespace);
      });
      return sending;
    };
    const permit = limit.semaphore.acquire(MAX_WAIT_MS, sent.signal);
    return typeof permit === 'boolean' ? send(permit) : permit.then(send);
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
