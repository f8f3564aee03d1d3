import { mapConcurrently } from '../../util/map-concurrently.ts';
import { linked } from '../../util/abort.ts';
import { closed, LeaseholdError, invalid } from '../../util/errors.ts';
import type { Metadata } from '../../protocol/metadata.ts';
import type { Deps } from '../../util/deps.ts';
import type { Status, StatusOptions } from '../../protocol/status.ts';
import { DeferredCleanUps } from '../../callbacks/clean-up.ts';
import type { Ended } from '../../callbacks/work-result.ts';
import { type Group, Groups } from '../group/group.ts';
import type { Member } from '../group/member.ts';
import type { LeaseApi } from '../../kube/lease/lease-api.ts';
import { AsyncSemaphore } from '../../util/async-semaphore.ts';
import type { Lock } from '../hold/lock.ts';
import type { OwnedShard, ShardWork } from './shard-worker.ts';
import { ShardsRun } from './shards-run.ts';
import { leaseName } from '../../protocol/lease-name.ts';
import type { LockContext } from '../lock/context.ts';
import { Locks } from '../lock/locks.ts';
import { numberText } from '../../util/arguments.ts';

export interface ShardsOptions {
  /** The number of shards, from 1 to 10,000. It must be the same in all programs. */
  readonly count: number;
}

export interface ShardsRunOptions {
  /** Ends the membership: see {@link Shards.run}. */
  readonly signal?: AbortSignal | undefined;
}

/** Additional options that only lock servers use. */
export interface MemberOptions extends ShardsRunOptions {
  /** Metadata of this member, visible to other processes. */
  readonly metadata?: Metadata;
  /**
   * Set this option for members that serve clients and have only a few shards, such as lock servers. If a member is
   * alone, it starts all shards immediately. Otherwise a new member gives the clients time to connect before it takes
   * over shards.
   */
  readonly hasClients?: boolean;
  /** Members for which this returns false get no shards. By default, all members take part. */
  readonly takesPart?: (member: Member) => boolean;
}

interface ShardsContext {
  readonly api: LeaseApi;
  readonly deps: Deps;
  readonly group: (name: string) => Group;
  readonly lock: (name: string) => Lock;
}

const MAX_SHARDS = 10_000;
/** How many shards `status()` reads concurrently. */
const STATUS_CONCURRENCY = 8;
/** How many shard locks are watched concurrently to see whether the next owner has queued. */
const MAX_HANDOVERS = 32;

/**
 * Divides work into a fixed number of shards. Each shard is run by one live member at a time. Create it with
 * `Leasehold.shards`.
 */
export class Shards {
  readonly name: string;
  readonly count: number;
  readonly #context: ShardsContext;
  readonly #closing: AbortSignal;
  #isRunning = false;
  /** Resolves when the last run has left the group, which may be after its nested call has returned. */
  #stopped: Promise<void> | undefined;

  /** @internal */
  constructor(context: ShardsContext, name: string, count: number, closing: AbortSignal) {
    this.name = name;
    this.count = count;
    this.#context = context;
    this.#closing = closing;
  }

  /**
   * Makes this process a member, and calls `work` for each shard that the member owns. When `signal` aborts or the
   * client is closed, the member stops its work and hands its shards over. Then `run` resolves.
   *
   * `work` must stop when its `signal` aborts, because the next owner cannot start before then. If it returns earlier,
   * it is not called again while this member owns the shard. If it throws, its signal aborts, and it is called again
   * with a backoff from 1 s to a minute.
   *
   * The members are the group `NAME.members`, and the shards are the locks `NAME.shard-0` and so on. Starting a free
   * shard costs one write, and a handover three writes and two watches. If a member leaves with over 1,000 shards, some
   * have no owner for a while.
   *
   * A process that lives for less than a TTL does not get the shards of a dead member, and reports `session-silent`.
   *
   * @example
   * ```ts
   * await leasehold.shards('orders', { count: 64 }).run(async ({ shard, signal }) => {
   *   while (!signal.aborted) await processOrders(shard, signal);
   * });
   * ```
   * @throws LeaseholdError `REENTRANT` (this client already runs these shards), or as {@link Group.join}
   */
  async run<T>(
    work: ((owned: OwnedShard) => T | Promise<T>) & Ended<T>,
    options: ShardsRunOptions = {},
  ): Promise<void> {
    return this.runAs(work, options);
  }

  /**
   * Returns the status of each shard's lock, indexed by shard number: see {@link Lock.status}. Sends two GETs for each
   * shard.
   */
  async status(options: StatusOptions = {}): Promise<readonly Status[]> {
    const shards = Array.from({ length: this.count }, (_, shard) => shard);
    return mapConcurrently(shards, STATUS_CONCURRENCY, (shard) =>
      this.#context.lock(shardName(this.name, shard)).status(options),
    );
  }

  /** @internal Like {@link run}, with the additional options for lock servers. */
  async runAs(work: ShardWork, options: MemberOptions): Promise<void> {
    if (this.#closing.aborted) throw closed();
    if (this.#isRunning) {
      throw new LeaseholdError(
        'REENTRANT',
        `this client already runs shard set ${this.name}: use one run() at a time`,
      );
    }
    this.#isRunning = true;
    try {
      await this.#run(work, options);
    } finally {
      this.#isRunning = false;
    }
  }

  /** @internal Resolves when the current `run()` call has ended. */
  async stopped(): Promise<void> {
    await this.#stopped;
  }

  async #run(work: ShardWork, options: MemberOptions): Promise<void> {
    const { signal, hasClients = false } = options;
    const { api, deps, group, lock } = this.#context;
    const { signal: stop, unlink } = linked([signal, this.#closing]);
    const context = {
      name: this.name,
      api,
      deps,
      work,
      cleanUps: new DeferredCleanUps(deps.clock),
      stop,
      delaysHandover: hasClients,
      starts: new AsyncSemaphore(hasClients ? Infinity : 1, deps.clock),
      handovers: new AsyncSemaphore(MAX_HANDOVERS, deps.clock),
      lockOf: (shard: number): Lock => lock(shardName(this.name, shard)),
    };
    const members = group(`${this.name}.members`);
    const run = new ShardsRun(context, members, this.count, options);
    const running = (this.#stopped?.then(() => run.run(stop)) ?? run.run(stop)).finally(unlink);
    this.#stopped = running.catch(() => undefined);
    await context.cleanUps.settle(running, stop, () => run.isDelayed);
  }
}

/** The name of the lock of one shard. */
function shardName(name: string, shard: number): string {
  return `${name}.shard-${shard}`;
}

/** @throws LeaseholdError `INVALID_ARGUMENT` */
function checkCount(count: number): void {
  if (Number.isSafeInteger(count) && count >= 1 && count <= MAX_SHARDS) return;
  throw invalid(`the shard count must be from 1 to ${MAX_SHARDS}, not ${numberText(count)}`);
}

/** All shards of one process in one namespace. */
export class AllShards {
  readonly #context: ShardsContext;
  readonly #shards = new Map<string, Shards>();
  /**
   * The locks of the shards. They are separate from the client's other locks, because `close()` must release them only
   * after the shards are handed over.
   */
  readonly #locks: Locks;
  readonly #groups: Groups;
  readonly #closing = new AbortController();

  constructor(context: LockContext) {
    this.#locks = new Locks(context);
    this.#groups = new Groups(context);
    this.#context = {
      api: context.api,
      deps: context.deps,
      group: (name) => this.#groups.group(name),
      lock: (name) => this.#locks.lock(name, { mode: 'exclusive', contenders: 'few' }),
    };
  }

  /** Returns the same object for the same name. */
  shards(name: string, { count }: ShardsOptions): Shards {
    checkCount(count);
    const { lease } = leaseName(name);
    // Validate the longest shard name, which is longer than `name`.
    leaseName(shardName(name, count - 1));
    let shards = this.#shards.get(lease);
    if (!shards) {
      shards = new Shards(this.#context, name, count, this.#closing.signal);
      this.#shards.set(lease, shards);
    }
    if (shards.count === count) return shards;
    throw invalid(
      `this process has already declared shard set ${name} with ${shards.count} shards: pass the same count in every call, not ${count}`,
    );
  }

  async close(): Promise<void> {
    const reason = new LeaseholdError(
      'CLOSED',
      'the client was closed: stop the work on this shard',
    );
    this.#closing.abort(reason);
    await Promise.all([...this.#shards.values()].map((shards) => shards.stopped()));
    await Promise.all([this.#locks.close(), this.#groups.close()]);
  }
}
