import { CollectionWatch } from '../../kube/informer/collection-watch.ts';
import type { Collection, Listable } from '../../kube/informer/collection.ts';
import { collectionPath, listError } from '../../kube/lease/lease-list.ts';
import { asLease } from '../../kube/lease/lease-shape.ts';
import { errorOf } from '../../kube/status-error.ts';
import { ROLE_LABEL } from '../../protocol/lease.ts';
import { lockingPod, type LockingPod } from '../../protocol/pod-lock/locking-pod.ts';
import { STATE_ROLE } from '../../protocol/state.ts';
import { unlessAborted } from '../../util/abort.ts';
import type { Context } from '../context.ts';
import type { Liveness } from '../liveness.ts';
import { cachedJob, type CachedJob } from './cached-job.ts';
import { HolderChanges } from './holder-changes.ts';
import { cachedLock, LockStore, type CachedLock } from './lock-store.ts';
import { LockingPodStore } from './locking-pod-store.ts';
import { observedPod, type ObservedPod } from '../../protocol/observed-pod.ts';
import { PodStore } from './pod-store.ts';
import { Store, keyOfName, type NamespacedName } from './store.ts';
import { StuckQueues } from './stuck-queues.ts';

const LOCKS_AND_JOBS = `${ROLE_LABEL} in (lock,${STATE_ROLE})`;

interface CacheOptions extends Pick<
  Context,
  'requests' | 'clock' | 'random' | 'namespaces' | 'report'
> {
  /** A lock's queue counts as stuck if the holders have not changed for this many TTLs. 0 disables the check. */
  readonly stuckAfter: number;
  readonly podLocks?: boolean | undefined;
  readonly liveness: Liveness;
}

/** One Pod, in the forms for the two Pod stores. `locking` is undefined unless Pod locks are enabled. */
interface CachedPod extends NamespacedName {
  readonly observed: ObservedPod;
  readonly locking: LockingPod | undefined;
}

/** Statistics of one watch, or of all watches of one resource. */
export interface WatchHealth {
  /** The watched resource: Pods, or the Leases of locks and jobs. */
  readonly kind: 'pods' | 'leases';
  /** When the watch last received data, in milliseconds since the epoch; 0 if never. */
  receivedAt: number;
  /** Number of completed LISTs. */
  lists: number;
  /** Number of times that a list or watch has failed. */
  interruptions: number;
  /** Set by a 403 for a single namespace, and cleared when the watch receives data again. */
  isForbidden: boolean;
}

/** The methods of a store that an informer calls. */
type StoreWriter<Item extends NamespacedName> = Pick<Store<Item>, 'replace' | 'update' | 'delete'>;

/**
 * The stores that all controllers share, and the informers that fill them. Each watched namespace has one informer for
 * Pods, and one for the Leases of locks and jobs. Sessions are not cached, because every renewal would be an event.
 */
export class Cache {
  readonly pods = new PodStore();
  readonly lockingPods = new LockingPodStore();
  readonly locks = new LockStore();
  readonly jobs = new Store<CachedJob>();
  readonly holderChanges: HolderChanges;
  readonly stuck: StuckQueues;
  readonly watches: WatchHealth[] = [];
  readonly #options: CacheOptions;
  readonly #synced = Promise.withResolvers<undefined>();
  readonly #unsynced = new Set<Collection>();
  /** The last error of each informer that is failing. */
  readonly #failures = new Map<Collection, string>();
  #isSynced = false;

  constructor(options: CacheOptions) {
    this.#options = options;
    this.holderChanges = new HolderChanges(options.clock);
    this.stuck = new StuckQueues(options.clock, options.stuckAfter);
    this.locks.subscribe((before, after, isAfterGap) => {
      this.stuck.changed(before, after);
      // Do not report holder changes during the initial list. The operator cannot know how long the listed holders and
      // waiters have been there.
      if (this.#isSynced) this.holderChanges.changed(before, after, isAfterGap);
    });
  }

  /** Whether every informer has completed its initial list. Informers of a forbidden namespace do not count. */
  get synced(): boolean {
    return this.#isSynced;
  }

  /** Why the cache is empty or stale. Like {@link synced}, it ignores forbidden namespaces. */
  get failure(): string | undefined {
    const [failure] = this.#failures.values();
    return failure;
  }

  /** Resolves when the cache is synced, or when the signal aborts. */
  waitForSync(signal: AbortSignal): Promise<undefined> {
    return unlessAborted(this.#synced.promise, signal);
  }

  /** Runs the informers until the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { namespaces, podLocks = false } = this.#options;
    const toPod = (item: Listable): CachedPod | undefined => cachedPod(item, podLocks);
    const toLease = (item: Listable): CachedLock | CachedJob | undefined =>
      cachedLease(item, podLocks);
    const informers = namespaces.flatMap((namespace) => [
      this.#runInformer('pods', namespace, toPod, this.#podWriter(), signal),
      this.#runInformer('leases', namespace, toLease, this.#leaseWriter(), signal),
    ]);
    await Promise.all(informers);
  }

  /** Writes each Pod to both Pod stores. */
  #podWriter(): StoreWriter<CachedPod> {
    const { pods, lockingPods } = this;
    return {
      replace: (items, namespace) => {
        pods.replace(
          items.map(({ observed }) => observed),
          namespace,
        );
        lockingPods.replace(
          items.flatMap(({ locking }) => locking ?? []),
          namespace,
        );
      },
      update: ({ observed, locking }) => {
        pods.update(observed);
        if (locking) lockingPods.update(locking);
      },
      delete: ({ observed, locking }) => {
        pods.delete(observed);
        if (locking) lockingPods.delete(locking);
      },
    };
  }

  /**
   * Routes each Lease to the lock store or the job store. A Lease moves to the other store if its role label is edited.
   */
  #leaseWriter(): StoreWriter<CachedLock | CachedJob> {
    const { locks, jobs } = this;
    return {
      replace: (leases, namespace) => {
        locks.replace(
          leases.filter((lease) => 'holders' in lease),
          namespace,
        );
        jobs.replace(leases.filter(isJob), namespace);
      },
      update: (lease) => {
        if (isJob(lease)) {
          locks.deleteKey(keyOfName(lease));
          jobs.update(lease);
        } else {
          jobs.deleteKey(keyOfName(lease));
          locks.update(lease);
        }
      },
      delete: (lease) => {
        jobs.deleteKey(keyOfName(lease));
        locks.deleteKey(keyOfName(lease));
      },
    };
  }

  async #runInformer<Item extends NamespacedName>(
    kind: WatchHealth['kind'],
    namespace: string | undefined,
    transform: (item: Listable) => Item | undefined,
    store: StoreWriter<Item>,
    signal: AbortSignal,
  ): Promise<void> {
    const collection =
      kind === 'pods'
        ? { path: podPath(namespace) }
        : { path: collectionPath(namespace), selector: LOCKS_AND_JOBS };
    this.#unsynced.add(collection);
    const health = { kind, receivedAt: 0, lists: 0, interruptions: 0, isForbidden: false };
    this.watches.push(health);
    const setForbidden = (isForbidden: boolean): void => {
      health.isForbidden = isForbidden;
      if (kind === 'pods' && namespace) this.lockingPods.setForbidden(namespace, isForbidden);
    };
    const task = this.#options.liveness.begin(`the watch of ${collection.path}`);
    const onData = (): void => {
      task.progress();
      health.receivedAt = this.#options.clock.wall();
      setForbidden(false);
      this.#failures.delete(collection);
    };
    const watch = new CollectionWatch(this.#options, collection, transform, {
      listed: ({ items }) => {
        health.lists += 1;
        onData();
        store.replace(items, namespace);
        this.#markSynced(collection);
      },
      written: (item) => store.update(item),
      deleted: (item) => store.delete(item),
      interrupted: (failure) => {
        task.progress();
        health.interruptions += 1;
        // A 403 for a single namespace probably means that the namespace was deleted, along with its RBAC rules. Mark
        // this informer as synced, so that the cache does not wait for it forever.
        const isForbidden = failure.kind === 'refused' && failure.status === 403;
        if (isForbidden && namespace !== undefined) {
          setForbidden(true);
          this.#markSynced(collection);
        }
        const [what, error] =
          kind === 'leases'
            ? ['watch locks and jobs', listError(failure, { namespace }, ['list', 'watch'])]
            : ['watch Pods', errorOf(failure, 'list and watch Pods')];
        this.#options.report({ type: 'failed', what, error });
        if (health.isForbidden) this.#failures.delete(collection);
        else this.#failures.set(collection, error.message);
      },
      resumed: () => void this.#failures.delete(collection),
      onActivity: onData,
    });
    await watch.run(signal);
    task.end();
  }

  /** Called when the collection has been listed, or when listing it is forbidden. */
  #markSynced(collection: Collection): void {
    this.#unsynced.delete(collection);
    if (this.#unsynced.size > 0) return;
    this.#isSynced = true;
    this.#synced.resolve(undefined);
  }
}

function cachedPod(item: Listable, podLocks: boolean): CachedPod | undefined {
  const observed = observedPod(item);
  if (!observed) return undefined;
  const { namespace, name } = observed;
  return { namespace, name, observed, locking: podLocks ? lockingPod(item) : undefined };
}

function cachedLease(item: Listable, podLocks: boolean): CachedLock | CachedJob | undefined {
  const lease = asLease(item);
  const isState = lease.metadata.labels?.[ROLE_LABEL] === STATE_ROLE;
  return isState ? cachedJob(lease) : cachedLock(lease, podLocks);
}

function isJob(lease: CachedLock | CachedJob): lease is CachedJob {
  return 'troubles' in lease;
}

function podPath(namespace: string | undefined): string {
  return namespace === undefined ? '/api/v1/pods' : `/api/v1/namespaces/${namespace}/pods`;
}
