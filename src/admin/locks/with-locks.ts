import type { Holder } from '../../diagnosis/holder/holder.ts';
import type { Cluster } from '../../kube/cluster.ts';
import type { Notice } from '../../kube/kubernetes-events.ts';
import type { Entry } from '../../protocol/entry.ts';
import type { Change } from '../../inspect/views.ts';
import type { Facts, LockFacts } from '../../inspect/facts.ts';
import type { Snapshot } from '../../inspect/snapshot.ts';
import type { EventList } from '../../inspect/surroundings.ts';
import type { EntryPod } from '../../protocol/pod-lock/entry.ts';
import type { SessionState } from '../../session/liveness/session-state.ts';
import type { ClusterFlags } from '../../cli-runtime/connection-options.ts';
import type { RepairFlags } from '../repair/options.ts';
import type { RepairRun } from '../repair/repair-run.ts';
import { leaseLocks } from './lease-locks.ts';
import { withServer } from './served-locks.ts';

/** The storage that CLI commands inspect and repair: either Leases or the memory of one lock server. */
export interface LockBackend {
  list(flags: ListFlags): Promise<LockListing>;
  /**
   * Finds the lock with this name. The Lease backend also finds elections, sessions and other Leases. If nothing is
   * found, prints where else to search.
   */
  find(name: string): Promise<FoundLock | undefined>;
  /** Reports all changes to the viewer until the signal aborts. */
  follow(flags: WatchFlags, viewer: Viewer, signal: AbortSignal): Promise<void>;
  /** Finds the holders of a lock, for `leasehold release`. */
  held(run: RepairRun, name: string, flags: ReleaseFlags): Promise<HeldLock>;
}

export interface ListFlags extends ClusterFlags {
  readonly allNamespaces?: true;
  readonly output?: 'json' | 'wide';
  readonly kind?: 'lock' | 'session' | 'election' | 'job' | 'schedule' | 'state' | 'server' | 'all';
  readonly selector?: string;
  readonly deadlocks?: true;
  readonly headers: boolean;
  readonly server?: string;
}

export interface WatchFlags extends ClusterFlags {
  readonly name: string | undefined;
  readonly allNamespaces?: true;
  readonly output?: 'json';
  readonly kind?: 'all';
  readonly server?: string;
}

export interface ReleaseFlags extends RepairFlags {
  readonly ask?: true;
  readonly reason?: string;
  readonly force?: true;
  readonly attempt?: string;
  readonly server?: string;
}

export interface LockListing {
  readonly snapshot: Snapshot;
  readonly facts: readonly Facts[];
  /** Prints that the list is empty, and where else to search. */
  printEmpty(): Promise<void>;
  /** Prints a warning if the list is incomplete. Returns the exit code. */
  end(): number;
}

export interface FoundLock {
  readonly snapshot: Snapshot;
  readonly facts: Facts;
  /** Reads the Kubernetes Events of the lock. */
  events(): Promise<EventList>;
}

export interface Viewer {
  changed(change: Change & { readonly server?: string }): void;
  /**
   * Called when the watch is established or has recovered.
   *
   * @param what - a description of the watched objects
   * @returns true on the first call
   */
  onConnected(what: string): boolean;
  /** Called when the watch is interrupted. No changes arrive until {@link onConnected} is called. */
  onInterrupted(why: string): void;
}

/** The lock that `leasehold release` acts on. */
export interface HeldLock {
  /** The display name of the lock, including its lock server. */
  readonly title: string;
  /** The name of the lock's Lease, unless it is on a lock server. */
  readonly lease?: string;
  /** The command-line arguments that select the lock, including `--server`. */
  readonly argument: readonly string[];
  /** The holders and waiters of the lock. Undefined if it has none. */
  readonly record:
    Pick<LockFacts, 'holders' | 'queue' | 'unreadableHolders' | 'served'> | undefined;
  /** A sentence for the user. It explains how soon a holder receives a request to release the lock. */
  readonly deliveryNote: string;
  /** Asks these holders to release the lock. Returns the attempt ids of the holders that were asked. */
  ask(reason: string, holders: readonly Entry[]): Promise<readonly string[]>;
  /** Reads the attempt ids of the lock's current holders. */
  attempts(): Promise<readonly string[]>;
  /** The holder that `--force` would evict. Undefined unless exactly one holder matches. */
  readonly holder: EvictableHolder | undefined;
  /** The error message to print if no holder matches. */
  readonly noHolderMessage: string;
  /** Prints where else to search for the lock. Called if the lock was not found. */
  suggestLocations(): Promise<void>;
  /** Writes an Event about the lock. Returns false if that fails. */
  note(notice: Notice): Promise<boolean>;
}

export interface EvictableHolder {
  readonly id: string;
  /** The holder's annotation in the Lease. Undefined if it cannot be parsed. */
  readonly entry: Pick<Entry, 'session'> | undefined;
  readonly session: SessionState | undefined;
  /** Set for a readable holder of a Lease. A lock server has only processes. */
  readonly owner?: Holder<EntryPod> | undefined;
  /** Explains to the user the consequences of evicting this holder. */
  readonly warning: string;
  take(): Promise<Taken | NotTaken>;
}

interface Taken {
  readonly result: 'released';
  /** A description of the evicted holder, for the Event. */
  readonly from: string;
  readonly granted: readonly Pick<Entry, 'id' | 'session'>[];
  /** True if the lock has no holders or waiters left. */
  readonly deleted: boolean;
  /**
   * Whether the response to the write confirmed the eviction. False if the response was lost, and only a later read
   * showed that the holder is gone.
   */
  readonly confirmed: boolean;
  readonly holderAsked: boolean;
}

interface NotTaken {
  readonly result: 'gone' | 'revived';
  readonly why: string;
}

export interface LockCommand {
  readonly name: string;
  /** The name of the lock, if the command acts on a single one. */
  readonly lock?: string | undefined;
  /** The command's options, without connection flags and `--server`. */
  readonly options?: readonly string[];
}

/**
 * Runs `work` on the backend that the flags select: a lock server if `--server` is set, otherwise Leases.
 *
 * @returns the exit code
 */
export function withLocks(
  cluster: Cluster,
  flags: ClusterFlags & { readonly server?: string },
  command: LockCommand,
  work: (locks: LockBackend) => Promise<number>,
): Promise<number> {
  const { server } = flags;
  if (server === undefined) return work(leaseLocks(cluster, flags));
  return withServer(cluster, { ...flags, server }, command, work);
}
