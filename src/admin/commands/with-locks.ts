import type { Cluster } from '../../kube/cluster.ts';
import type { Notice } from '../../kube/kubernetes-events.ts';
import type { Entry } from '../../protocol/entry.ts';
import type { Change, EventView } from '../../inspect/views.ts';
import type { Facts, LockFacts } from '../../inspect/facts.ts';
import type { Snapshot } from '../../inspect/snapshot.ts';
import type { SessionState } from '../../session/session-state.ts';
import type { ClusterFlags } from '../../cli-runtime/connection-options.ts';
import type { RepairFlags } from './options.ts';
import type { RepairRun } from './repair-run.ts';
import { leaseLocks } from './lease-locks.ts';
import { withServer } from './served-locks.ts';

/** Locks as people see and change them: those in Leases, or those in the memory of one lock server. */
export interface Locks {
  list(flags: ListFlags): Promise<Listed>;
  /** Finds a lock; in Leases also anything else with this name. If there is none, it says where else that may be. */
  find(name: string): Promise<Found | undefined>;
  /** Tells the viewer of all changes until the signal aborts. */
  follow(flags: WatchFlags, viewer: Viewer, signal: AbortSignal): Promise<void>;
  /** Finds the holders of a lock, to ask them for it or to take it. */
  held(run: RepairRun, name: string, flags: ReleaseFlags): Promise<HeldLock>;
}

export interface ListFlags extends ClusterFlags {
  readonly allNamespaces?: true;
  readonly output?: 'json' | 'wide';
  readonly kind?: 'lock' | 'session' | 'election' | 'schedule' | 'state' | 'server' | 'all';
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

export interface Listed {
  readonly snapshot: Snapshot;
  readonly facts: readonly Facts[];
  /** Says that there is none, and where else it may be. */
  none(): Promise<void>;
  /** Says what is missing in the list. Returns the exit code. */
  end(): number;
}

interface Found {
  readonly snapshot: Snapshot;
  readonly facts: Facts;
  /** The Events about it, in order of time. Undefined if they cannot be read. */
  events(): Promise<readonly EventView[] | undefined>;
}

export interface Viewer {
  changed(change: Change & { readonly server?: string }): void;
  /**
   * Changes arrive from here on.
   *
   * @param what - what is watched
   * @returns whether this is the first time
   */
  hears(what: string): boolean;
  /** No changes arrive until {@link hears} is called. */
  fails(why: string): void;
}

/** A lock that people ask for or take. */
export interface HeldLock {
  /** Its name for people, with that of its lock server. */
  readonly title: string;
  /** Its name in a command line, with the flag for its lock server. */
  readonly argument: readonly string[];
  /** Undefined if nobody holds it or waits for it. */
  readonly record:
    Pick<LockFacts, 'holders' | 'queue' | 'unreadableHolders' | 'served'> | undefined;
  /** When a holder sees a request. */
  readonly hearing: string;
  /** @returns the attempts that were asked */
  ask(reason: string, holders: readonly Entry[]): Promise<readonly string[]>;
  /** The attempts that hold it at this moment. */
  attempts(): Promise<readonly string[]>;
  /** The one that can lose it. Undefined if none is meant, or several. */
  readonly holder: Loser | undefined;
  /** Why there is none. */
  readonly nobody: string;
  /** Says where else it may be, if it has no record. */
  elsewhere(): Promise<void>;
  /** Writes an Event about the lock. Returns false if that fails. */
  note(notice: Notice): Promise<boolean>;
}

export interface Loser {
  readonly id: string;
  /** Undefined if the entry cannot be read. */
  readonly entry: Pick<Entry, 'session'> | undefined;
  readonly session: SessionState | undefined;
  /** What happens if the lock is taken from it. */
  readonly warning: string;
  take(): Promise<Taken | NotTaken>;
}

interface Taken {
  readonly result: 'released';
  /** The holder, for the Event. */
  readonly from: string;
  readonly granted: readonly Pick<Entry, 'id' | 'session'>[];
  /** Nobody is left. */
  readonly deleted: boolean;
  /** False if the answer was lost. */
  readonly confirmed: boolean;
  readonly holderAsked: boolean;
}

interface NotTaken {
  readonly result: 'gone' | 'revived';
  readonly why: string;
}

export interface Command {
  readonly name: string;
  /** The only lock that it needs. */
  readonly lock?: string | undefined;
  /** Without those of the cluster and the server. */
  readonly options?: readonly string[];
}

/**
 * Lets `work` use the locks that the flags name.
 *
 * @returns the exit code
 */
export function withLocks(
  cluster: Cluster,
  flags: ClusterFlags & { readonly server?: string },
  command: Command,
  work: (locks: Locks) => Promise<number>,
): Promise<number> {
  const { server } = flags;
  if (server === undefined) return work(leaseLocks(cluster, flags));
  return withServer(cluster, { ...flags, server }, command, work);
}
