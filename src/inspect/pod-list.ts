import { isAborted } from '../util/abort.ts';
import type { Clock, Random } from '../util/clock.ts';
import { CollectionWatch } from '../kube/informer/collection-watch.ts';
import { collect, type Collection } from '../kube/informer/collection.ts';
import { lacksPermission } from '../kube/rejection.ts';
import { errorOf } from '../kube/status-error.ts';
import type { Requests } from '../kube/transport/requests.ts';
import { podOfEntry } from '../protocol/pod-lock/entry.ts';
import { lockingPod, type LockingPod } from '../protocol/pod-lock/locking-pod.ts';
import { LOCK_LABEL } from '../protocol/pod-lock/request.ts';
import type { Facts } from './facts.ts';

/** The Pods that have the label `leasehold.dev/lock`, as far as the user may list them. */
export interface PodList {
  readonly pods: readonly LockingPod[];
  /** Whether the Pods of all namespaces, of some, or of none could be listed. */
  readonly listed: 'all' | 'some' | 'none';
  /** Why Pods are missing from the list. Undefined if none are, or if the user may not list them. */
  readonly failure?: string | undefined;
  /** The namespace whose Leases were read; all if undefined. The locks of other namespaces are unknown. */
  readonly namespace: string | undefined;
}

export const NO_PODS: PodList = { pods: [], listed: 'none', namespace: undefined };

/** The time limit for each page. Pods are optional, so a slow list must not keep the user waiting. */
const PAGE_DEADLINE_MS = 5_000;
const STILL_LOADING = 'the list of Pods has not arrived yet';

/**
 * Lists the Pods that request locks. Any Pod may request a lock of this namespace, so the function first tries all
 * namespaces. If that fails, it tries this namespace and those of the Pods in the records. Never throws.
 *
 * @param scope - `lock` selects only the Pods that request a lock of this name
 */
export async function listPods(
  requests: Requests,
  scope: { readonly namespace: string | undefined; readonly lock?: string },
  facts: readonly Facts[],
  signal?: AbortSignal,
): Promise<PodList> {
  const { namespace, lock } = scope;
  const limited = withPageDeadline(requests);
  let failure: string | undefined;
  const list = async (within: string | undefined) => {
    const outcome = await collect(limited, podCollection(within, lock), lockingPod, signal);
    if (outcome.kind === 'done') return outcome.body.items;
    if (!lacksPermission(outcome)) failure ??= errorOf(outcome, 'list Pods').message;
    return undefined;
  };
  const all = await list(undefined);
  if (all) return { pods: all, listed: 'all', namespace };
  const lists = await Promise.all([...podNamespaces(namespace, facts)].map(list));
  const allowed = lists.filter((pods) => pods !== undefined);
  return { pods: allowed.flat(), listed: allowed.length > 0 ? 'some' : 'none', failure, namespace };
}

/** For lists that are optional. */
export function withPageDeadline(requests: Requests): Requests {
  return {
    request: (request) => requests.request({ ...request, deadline: PAGE_DEADLINE_MS }),
    openWatch: (...request) => requests.openWatch(...request),
    close: () => requests.close(),
  };
}

interface WatchDeps {
  readonly requests: Requests;
  readonly clock: Clock;
  readonly random: Random;
}

/** Keeps the result of {@link listPods} up to date. While a watch fails, its Pods count as not listed. */
export class PodWatch {
  readonly #deps: WatchDeps;
  readonly #namespace: string | undefined;
  readonly #onChange: () => void;
  /** The Pods by uid, for each namespace that could be listed. The key of the cluster-wide list is undefined. */
  readonly #lists = new Map<string | undefined, Map<string, LockingPod>>();
  /** Why each failing watch fails, with the same keys. */
  readonly #failures = new Map<string | undefined, string>();
  /** The watches whose first list has neither succeeded nor failed yet, with the same keys. */
  readonly #loading = new Set<string | undefined>();
  /** The namespaces to watch if the cluster-wide list is forbidden. */
  readonly #fallbacks: Set<string>;
  #watchFallback: ((namespace: string) => void) | undefined;

  constructor(deps: WatchDeps, namespace: string | undefined, onChange: () => void) {
    this.#deps = deps;
    this.#namespace = namespace;
    this.#onChange = onChange;
    this.#fallbacks = podNamespaces(namespace, []);
  }

  get list(): PodList {
    const all = this.#lists.get(undefined);
    const lists = all ? [all] : [...this.#lists.values()];
    return {
      pods: lists.flatMap((pods) => [...pods.values()]),
      listed: all ? 'all' : lists.length > 0 ? 'some' : 'none',
      failure: this.failure ?? (!all && this.#loading.size > 0 ? STILL_LOADING : undefined),
      namespace: this.#namespace,
    };
  }

  get failure(): string | undefined {
    return this.#lists.has(undefined) ? undefined : [...this.#failures.values()][0];
  }

  /** Watches until the signal aborts. */
  start(signal: AbortSignal): void {
    this.#watch(undefined, signal, () => {
      if (this.#watchFallback) return;
      this.#watchFallback = (namespace) => this.#watch(namespace, signal);
      this.#fallbacks.forEach(this.#watchFallback);
    });
  }

  /** Learns from these Leases in which other namespaces Pods hold or request locks. */
  addNamespacesOf(facts: readonly Facts[]): void {
    for (const namespace of podNamespaces(undefined, facts)) {
      if (this.#fallbacks.has(namespace)) continue;
      this.#fallbacks.add(namespace);
      this.#watchFallback?.(namespace);
    }
  }

  #watch(namespace: string | undefined, signal: AbortSignal, onForbidden?: () => void): void {
    if (isAborted(signal)) return;
    let pods = new Map<string, LockingPod>();
    this.#loading.add(namespace);
    const publish = (): void => {
      this.#loading.delete(namespace);
      this.#lists.set(namespace, pods);
      this.#failures.delete(namespace);
      this.#onChange();
    };
    const watch = new CollectionWatch(this.#deps, podCollection(namespace), lockingPod, {
      listed: ({ items }) => {
        pods = new Map(items.map((pod) => [pod.uid, pod]));
        publish();
      },
      written: (pod) => {
        pods.set(pod.uid, pod);
        publish();
      },
      deleted: (pod) => {
        pods.delete(pod.uid);
        publish();
      },
      resumed: publish,
      interrupted: (failure, everListed) => {
        this.#loading.delete(namespace);
        // A user who has the verb `list` without `watch` needs to know which one is missing.
        if (lacksPermission(failure) && !everListed) this.#failures.delete(namespace);
        else this.#failures.set(namespace, errorOf(failure, 'watch Pods').message);
        // Stale Pods beside current Leases would look like problems of the locks.
        this.#lists.delete(namespace);
        this.#onChange();
        if (lacksPermission(failure)) onForbidden?.();
      },
    });
    void watch.run(signal);
  }
}

function podCollection(namespace: string | undefined, lock?: string): Collection {
  return {
    path: namespace === undefined ? '/api/v1/pods' : `/api/v1/namespaces/${namespace}/pods`,
    selector: lock === undefined ? LOCK_LABEL : `${LOCK_LABEL}=${lock}`,
  };
}

/** Returns `namespace`, and the namespaces of the Pods that have entries in these locks. */
function podNamespaces(namespace: string | undefined, facts: readonly Facts[]): Set<string> {
  const entries = facts.flatMap((one) =>
    one.kind === 'lock' ? [...one.holders, ...one.queue] : [],
  );
  const namespaces = [namespace, ...entries.map((entry) => podOfEntry(entry)?.namespace)];
  return new Set(namespaces.filter((one) => one !== undefined));
}
