import { unlessAborted } from '../util/abort.ts';
import type { Clock, Random } from '../util/clock.ts';
import { ROLE_LABEL } from '../protocol/lease.ts';
import { STATE_ROLE } from '../protocol/state.ts';
import { CollectionWatch } from '../kube/informer/collection-watch.ts';
import type { Collection, Listable } from '../kube/informer/collection.ts';
import { leaseApi, type LeaseApi } from '../kube/lease/lease-api.ts';
import { collectionPath, listError } from '../kube/lease/lease-list.ts';
import { asLease } from '../kube/lease/lease-shape.ts';
import { errorOf } from '../kube/status-error.ts';
import type { Requests } from '../kube/transport/transport.ts';
import type { Context } from './context.ts';
import { holderPatterns } from './proofs/holder-identity.ts';
import { Housekeeping, type SessionSweep } from './controllers/garbage-collection/garbage-collector.ts';
import { LeaderLabels } from './controllers/leader-labels/leader-label-controller.ts';
import {
  indexedJob,
  indexedLock,
  LockIndex,
  StuckQueues,
  Turnover,
  type IndexedJob,
  type IndexedLock,
} from './cache/lock-store.ts';
import { Mirror, keyOfName, type Named } from './cache/store.ts';
import { observedPod } from './cache/observed-pod.ts';
import { PodIndex } from './cache/pod-store.ts';
import { Reclaimer } from './controllers/sessions/session-controller.ts';
import { tellingDoubtsOnce, type Reporter } from './events/report.ts';
import { Settler } from './controllers/locks/settler.ts';
import { Teller } from './controllers/lock-events/lock-event-controller.ts';
import { TermReclaimer } from './controllers/terms/term-controller.ts';
import type { WatchHealth } from './metrics/metrics.ts';

const DEADLINE_MS = 5_000;
const FOLLOWED = `${ROLE_LABEL} in (lock,${STATE_ROLE})`;

export interface OperatorParts {
  readonly requests: Requests;
  readonly clock: Clock;
  readonly random: Random;
  readonly report: Reporter;
  /** Namespaces to watch; all if undefined. */
  readonly namespaces: readonly string[] | undefined;
  /** Patterns of holder identities; those of well-known libraries if undefined. */
  readonly patterns?: readonly RegExp[] | undefined;
  /** Whether to label the Pods of leaders. The default is `false`. */
  readonly leaderLabel?: boolean | undefined;
  /** Report a queue that has not moved for this many TTLs; never if 0. */
  readonly stuckAfter: number;
}

/** What a watch reports to. */
type Watched<Kept extends Named> = Pick<Mirror<Kept>, 'listed' | 'written' | 'deleted'>;

/** Watches Pods, locks and jobs. While this operator leads, it also acts on them. */
export class Operator {
  readonly pods = new PodIndex();
  readonly locks = new LockIndex();
  readonly jobs = new Mirror<IndexedJob>();
  readonly turnover: Turnover;
  readonly stuck: StuckQueues;
  readonly watches: WatchHealth[] = [];
  readonly #context: Context;
  readonly #hasLeaderLabels: boolean;
  readonly #reclaimer: Reclaimer;
  readonly #housekeeping: Housekeeping;
  readonly #teller: Teller;
  readonly #synced = Promise.withResolvers<undefined>();
  readonly #unlisted = new Set<Collection>();
  #isSynced = false;

  constructor(parts: OperatorParts) {
    const { requests, clock, random, patterns = holderPatterns() } = parts;
    const report = tellingDoubtsOnce(parts.report);
    const apis = new Map<string, LeaseApi>();
    const apiOf = (namespace: string): LeaseApi => {
      const api = apis.get(namespace) ?? leaseApi(requests, namespace, DEADLINE_MS);
      apis.set(namespace, api);
      return api;
    };
    const { pods, locks: index } = this;
    this.turnover = new Turnover(clock);
    this.stuck = new StuckQueues(clock, parts.stuckAfter);
    index.subscribe((before, after, isAfterGap) => {
      this.stuck.changed(before, after);
      // Locks in the first list existed before, so nobody knows since when they are held.
      if (this.#isSynced) this.turnover.changed(before, after, isAfterGap);
    });
    this.#context = {
      requests,
      apiOf,
      clock,
      random,
      patterns,
      pods,
      index,
      report,
      namespaces: parts.namespaces ?? [undefined],
      turnover: this.turnover,
      stuck: this.stuck,
      settler: new Settler({ apiOf, clock, index, report }),
    };
    this.#hasLeaderLabels = parts.leaderLabel ?? false;
    this.#reclaimer = new Reclaimer(this.#context);
    this.#housekeeping = new Housekeeping(this.#context, this.#reclaimer);
    this.#teller = new Teller(this.#context);
  }

  /** Whether all watched objects have been read once. */
  get synced(): boolean {
    return this.#isSynced;
  }

  /** The result of the last sweep that this operator made as the leader. */
  get sessions(): SessionSweep {
    return this.#housekeeping.swept;
  }

  /** Watches Pods, locks and jobs until the signal aborts, also while another operator leads. */
  async watch(signal: AbortSignal): Promise<void> {
    const following = this.#context.namespaces.flatMap((namespace) => [
      this.#follow('pods', namespace, observedPod, this.pods, signal),
      this.#follow('leases', namespace, indexedLease, this.#leases(), signal),
    ]);
    await Promise.all(following);
  }

  /** Revokes, settles and cleans up until the signal aborts. */
  async lead(signal: AbortSignal): Promise<void> {
    await unlessAborted(this.#synced.promise, signal);
    const { settler } = this.#context;
    // A request that a process sent before it died may still add it to a lock.
    this.locks.subscribe((_, after) => {
      if (after && settler.concerns(after)) void settler.settle(after);
    }, signal);
    await Promise.all([
      this.#reclaimer.run(signal),
      new TermReclaimer(this.#context).run(signal),
      this.#hasLeaderLabels && new LeaderLabels(this.#context).run(signal),
      this.#housekeeping.run(signal),
      this.#teller.run(signal),
    ]);
  }

  /** Leases of both kinds arrive by one watch. Somebody may change the label that tells them apart. */
  #leases(): Watched<IndexedLock | IndexedJob> {
    const { locks, jobs } = this;
    return {
      listed: (leases, namespace) => {
        locks.listed(
          leases.filter((lease) => 'holders' in lease),
          namespace,
        );
        jobs.listed(leases.filter(isJob), namespace);
      },
      written: (lease) => {
        if (isJob(lease)) {
          locks.forget(keyOfName(lease));
          jobs.written(lease);
        } else {
          jobs.forget(keyOfName(lease));
          locks.written(lease);
        }
      },
      deleted: (lease) => {
        jobs.forget(keyOfName(lease));
        locks.forget(keyOfName(lease));
      },
    };
  }

  async #follow<Kept extends Named>(
    kind: WatchHealth['kind'],
    namespace: string | undefined,
    keep: (item: Listable) => Kept | undefined,
    watched: Watched<Kept>,
    signal: AbortSignal,
  ): Promise<void> {
    const collection =
      kind === 'pods'
        ? { path: podPath(namespace) }
        : { path: collectionPath(namespace), selector: FOLLOWED };
    this.#unlisted.add(collection);
    const health = { kind, heardAt: 0, lists: 0, interruptions: 0, isForbidden: false };
    this.watches.push(health);
    const heard = (): void => {
      health.heardAt = this.#context.clock.wall();
      health.isForbidden = false;
    };
    const watch = new CollectionWatch(this.#context, collection, keep, {
      listed: ({ items }) => {
        health.lists += 1;
        heard();
        watched.listed(items, namespace);
        this.#isNotAwaited(collection);
      },
      written: (kept) => watched.written(kept),
      deleted: (kept) => watched.deleted(kept),
      interrupted: (failure) => {
        health.interruptions += 1;
        // If one of several namespaces is forbidden, it was probably deleted with its permissions.
        // Do not wait for it.
        const isForbidden = failure.kind === 'refused' && failure.status === 403;
        if (isForbidden && namespace !== undefined) {
          health.isForbidden = true;
          this.#isNotAwaited(collection);
        }
        const [what, error] =
          kind === 'leases'
            ? ['follow locks and jobs', listError(failure, { namespace }, ['list', 'watch'])]
            : ['follow Pods', errorOf(failure, 'list and watch Pods')];
        this.#context.report({ type: 'failed', what, error });
      },
      heard,
    });
    await watch.run(signal);
  }

  /** Called when the collection has been read, or cannot be read. */
  #isNotAwaited(collection: Collection): void {
    this.#unlisted.delete(collection);
    if (this.#unlisted.size > 0) return;
    this.#isSynced = true;
    this.#synced.resolve(undefined);
  }
}

function indexedLease(item: Listable): IndexedLock | IndexedJob | undefined {
  const lease = asLease(item);
  const isState = lease.metadata.labels?.[ROLE_LABEL] === STATE_ROLE;
  return isState ? indexedJob(lease) : indexedLock(lease);
}

function isJob(lease: IndexedLock | IndexedJob): lease is IndexedJob {
  return 'troubles' in lease;
}

function podPath(namespace: string | undefined): string {
  return namespace === undefined ? '/api/v1/pods' : `/api/v1/namespaces/${namespace}/pods`;
}
