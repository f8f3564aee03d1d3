import type { Entry } from '../../protocol/entry.ts';
import { isMember, metadataOf, type Metadata } from '../../protocol/metadata.ts';
import type { LockRecord } from '../../protocol/record.ts';
import type { Observer } from '../../util/events.ts';
import { ownMembers } from '../../util/own-members.ts';
import type { Grant, LockTarget } from '../lock/context.ts';
import { Hold } from '../hold/hold.ts';
import { HolderEntry } from '../lock/holder-entry.ts';
import { NeighborMonitor } from './neighbors.ts';

/** A living member of a group. */
export interface Member {
  /** Identifies this membership. A process that joins again gets a new id. */
  readonly id: string;
  readonly metadata: Metadata;
  /** The name of the member's session Lease. It starts with the name of the member's Pod or host. */
  readonly session: string;
  /**
   * Orders members by when they joined. Members that were admitted by the same write have the same value; order those
   * by id.
   */
  readonly arrival: bigint;
  /** When the member joined, by the clock of the process that wrote its entry. For display only. */
  readonly since: Date | undefined;
}

/** The current members, and the changes since the previous result of `observe()`. */
export interface GroupState {
  /** Ordered by id. */
  readonly members: readonly Member[];
  readonly joined: readonly Member[];
  /** Members that left, were lost or died. */
  readonly left: readonly Member[];
}

/** Returns the live members, ordered by id. Ignores holders that use the same Lease as a read lock. */
export function membersOf(record: LockRecord, isDead: (entry: Entry) => boolean): Member[] {
  const members: Member[] = [];
  for (const entry of record.holders) {
    if (!isMember(entry) || isDead(entry)) continue;
    const { id, session } = entry;
    const metadata = metadataOf(entry) ?? {};
    // The member that created the Lease has no fencing token until the next write. For that member, use the Lease's
    // resourceVersion as the join order.
    const arrival = entry.fence ?? record.version;
    const since = entry.since === undefined ? undefined : new Date(entry.since);
    members.push({ id, metadata, session, arrival, since });
  }
  return members;
}

export function changeBetween(before: readonly Member[], members: readonly Member[]): GroupState {
  const previousIds = new Set(before.map(({ id }) => id));
  const currentIds = new Set(members.map(({ id }) => id));
  return {
    members,
    joined: members.filter(({ id }) => !previousIds.has(id)),
    left: before.filter(({ id }) => !currentIds.has(id)),
  };
}

/** The membership of this process in a group, until it leaves or is lost. */
export interface Membership extends AsyncDisposable {
  readonly group: string;
  /** The id by which others know this member. */
  readonly id: string;
  readonly metadata: Metadata;
  /** Whether this process is still a member, by its own clock. */
  readonly valid: boolean;
  /** Aborts with a {@link LeaseholdError} `LOST` when the membership is lost. Join again to become a new member. */
  readonly signal: AbortSignal;
  /**
   * Removes this member's entry from the group, but only if the member's session was deleted. Call it after the
   * membership was lost. Without the removal, other processes would list the lost member for one more TTL.
   *
   * @internal
   * @returns whether the session was deleted
   */
  withdraw(): Promise<boolean>;
  /**
   * Leaves the group. Resolves when the API server has confirmed that, or when the session has ended. Never rejects.
   * Further calls do nothing.
   */
  leave(): Promise<void>;
}

/** Implements a membership: each member holds the group's lock in shared mode. */
export class GroupMembership implements Membership {
  static readonly #ownMembers = ownMembers<Membership>(this.prototype, [
    'id',
    'valid',
    'signal',
    'withdraw',
    'leave',
    Symbol.asyncDispose,
  ]);
  readonly group: string;
  readonly metadata: Metadata;
  readonly #hold: Hold<HolderEntry>;
  readonly #neighbors: NeighborMonitor;
  readonly #observe: Observer;
  readonly #onEnd: () => void;

  constructor(target: LockTarget, grant: Grant, metadata: Metadata, onEnd: () => void) {
    this.group = target.name.original;
    this.metadata = metadata;
    this.#observe = target.context.deps.observe;
    this.#onEnd = onEnd;
    const entry = new HolderEntry(
      target,
      grant,
      (reason) => this.#lost(reason),
      // The watch on the Lease is always needed, because `Group` uses it to track the members.
      () => true,
    );
    this.#hold = new Hold(entry, { release: () => this.#leave() });
    entry.holds.set(this.#hold, grant.attempt.data);
    GroupMembership.#ownMembers(this);
    this.#neighbors = new NeighborMonitor(target, this.id);
    this.#observe({ type: 'member-joined', group: this.group, member: this.id });
  }

  get id(): string {
    return this.#hold.entry.id;
  }

  get valid(): boolean {
    return this.#hold.valid;
  }

  get signal(): AbortSignal {
    return this.#hold.signal;
  }

  leave(): Promise<void> {
    return this.#hold.release();
  }

  async withdraw(): Promise<boolean> {
    const { entry } = this.#hold;
    await entry.removeIfSessionDeleted();
    return entry.attempt.session.isDeleted;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.leave();
  }

  async #leave(): Promise<void> {
    if (this.#hold.loss) {
      await this.#hold.entry.removeIfSessionDeleted();
      return;
    }
    this.#neighbors.stop();
    const confirmed = await this.#hold.entry.release();
    this.#observe({ type: 'member-left', group: this.group, member: this.id, confirmed });
    this.#onEnd();
  }

  #lost(reason: string): void {
    this.#neighbors.stop();
    this.#hold.entry.lost(reason, {
      event: { type: 'membership-lost', group: this.group, member: this.id, reason },
      cause: `the membership of group ${this.group} was lost: ${reason}`,
      remedy: 'join again to become a new member',
    });
    this.#onEnd();
  }
}
