import type { Cluster } from '../../kube/cluster.ts';
import type { WatchStream } from '../../kube/informer/watch-stream.ts';
import type { Outcome } from '../../kube/outcome.ts';
import { isQuotaDenial, rejectionCause } from '../../kube/rejection.ts';
import { MAX_SOCKETS } from '../../kube/transport/sockets.ts';
import type { KubeRequest } from '../../kube/transport/requests.ts';
import { Transport } from '../../kube/transport/transport.ts';
import type { CommonMetadata } from '../../kube/common-metadata.ts';
import { EVENT_WRITES, MAX_REQUESTS } from '../concurrency.ts';

/**
 * Called for every request with its RBAC verb and its HTTP status, or `none` if there was no response.
 *
 * @param reason - see {@link reasonOf}
 */
type RequestCounter = (verb: string, code: string, reason?: string) => void;

const VERBS = { POST: 'create', PUT: 'update', PATCH: 'patch', DELETE: 'delete' } as const;

/** The operator's transport. It has more connections than a client's, and counts all requests, including the election's. */
export class CountingTransport extends Transport {
  readonly #count: RequestCounter;

  constructor(
    { access, clock }: Pick<Cluster, 'access' | 'clock'>,
    count: RequestCounter,
    metadata?: CommonMetadata,
  ) {
    const requests = MAX_REQUESTS.total + EVENT_WRITES.total;
    super(access, clock, undefined, metadata, { ...MAX_SOCKETS, requests });
    this.#count = count;
  }

  override async request<T>(request: KubeRequest): Promise<Outcome<T>> {
    const outcome = await super.request<T>(request);
    this.#count(verbOf(request), codeOf(outcome), reasonOf(outcome));
    return outcome;
  }

  override async openWatch(
    path: string,
    query: Readonly<Record<string, string>>,
    deadline: number,
    signal: AbortSignal,
  ): Promise<Outcome<WatchStream>> {
    const outcome = await super.openWatch(path, query, deadline, signal);
    this.#count('watch', codeOf(outcome));
    return outcome;
  }
}

export function verbOf({ method, query }: KubeRequest): string {
  if (method !== 'GET') return VERBS[method];
  return query?.limit === undefined ? 'get' : 'list';
}

export function codeOf({ status }: Outcome<unknown>): string {
  return status === undefined ? 'none' : String(status);
}

/** Marks a 403 that is due to the state of one namespace, and not to the operator's permissions. */
export function reasonOf(outcome: Outcome<unknown>): 'quota' | 'terminating' | undefined {
  if (outcome.kind !== 'refused') return undefined;
  if (isQuotaDenial(outcome)) return 'quota';
  return rejectionCause(outcome).kind === 'terminating' ? 'terminating' : undefined;
}
