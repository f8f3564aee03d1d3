import { Admission, type ClientListStore } from './admission.ts';
import type { Connection } from './connection.ts';
import type { Claim, Hello, PartitionMessage } from './decode.ts';
import type { FromPartition } from './messages.ts';
import type { HostOptions } from './partition-host.ts';
import { Partition } from './partition.ts';
import type { Clients } from './recovery-state.ts';

/**
 * After a takeover of a partition, a lock stays withheld for the previous owner's waiters for at most this long. Live
 * clients report their locks to the new owner within this time. A waiter that reports later may be overtaken.
 */
const WAITER_RECOVERY_MS = 500;
/**
 * A client counts as inactive in a partition after this many TTLs without a lock request. The partition's Lease then
 * records exactly which locks the client has. If such a client is unreachable after a failover, it blocks only those
 * locks instead of the whole partition.
 */
const QUIET_TTLS = 2;
/**
 * After taking over a partition, the server watches the sessions of the previous owner's clients, to detect dead
 * clients. The watches start after this delay. Most clients report their locks sooner, and then need no watch.
 */
const WATCH_DELAY_MS = 50;

interface ServedPartition {
  readonly partition: Partition;
  /** Whether this process still owns the partition, by its own clock. */
  readonly isValid: () => boolean;
  readonly admission: Admission;
  /**
   * Aborted when the partition's recovery ends, or when the server stops serving the partition. Recovery is the phase
   * in which the previous owner's clients report their locks.
   */
  readonly recovery: AbortController;
}

/** What the partitions need from the host, which manages the clients. */
interface Host {
  readonly connections: ReadonlySet<Connection>;
  readonly counts: { granted: number; refused: number };
  /** Returns the session of the connection's client, unless the client has a newer connection. */
  readonly sessionOf: (connection: Connection) => string | undefined;
  readonly knows: (session: string) => boolean;
  readonly send: (session: string, message: FromPartition) => void;
  readonly onClientDeath: (session: string) => void;
}

/** Begins and ends the partitions that one server process owns, and routes the messages of clients to them. */
export class ServedPartitions {
  readonly #options: HostOptions;
  readonly #host: Host;
  readonly #served = new Map<number, ServedPartition>();
  #promisedUntil = -Infinity;

  constructor(options: HostOptions, host: Host) {
    this.#options = options;
    this.#host = host;
  }

  get partitions(): readonly Partition[] {
    return [...this.#served.values()].map(({ partition }) => partition);
  }

  /**
   * No client may be expired before this time. Clients may still rely on the TTL of a partition's previous owner, which
   * can be longer than this server's TTL.
   */
  get promisedUntil(): number {
    return this.#promisedUntil;
  }

  /**
   * Starts serving a partition. It begins in recovery, during which the previous owner's clients report their locks.
   *
   * @param awaited - the clients of the previous owner; undefined if they are unknown
   * @param recoverFor - ms until all locks granted by previous owners have expired
   * @returns the partition, and a signal `recovered` that aborts when the recovery has ended
   */
  begin(
    served: {
      readonly number: number;
      readonly epoch: number;
      readonly isValid: () => boolean;
      readonly list?: ClientListStore;
    },
    awaited: Clients | undefined,
    recoverFor: number,
    onFull: () => void,
  ): { readonly partition: Partition; readonly recovered: AbortSignal } {
    const { number, epoch, isValid, list } = served;
    const { clock, limits, ttl } = this.#options;
    const recovery = new AbortController();
    const admission = new Admission({
      number,
      clock,
      list,
      awaited: awaited?.keys(),
      quietAfterMs: QUIET_TTLS * ttl,
      connections: this.#host.connections,
      locksOf: (client) => partition.locksOf(client),
      dispatch: (connection, message) => {
        const session = this.#host.sessionOf(connection);
        if (session !== undefined) this.#dispatch(session, connection, partition, message);
      },
    });
    const partition: Partition = new Partition({
      number,
      epoch,
      awaited,
      limits,
      onFull,
      counts: this.#host.counts,
      isOutOfMemory: () =>
        this.#options.memory?.fitsAnotherLock(this.#host.connections.size, this.entryBytes()) ===
        false,
      wall: () => clock.wall(),
      send: this.#host.send,
      onRecovered: () => {
        admission.recovered((client) => this.#host.knows(client));
        recovery.abort();
      },
    });
    this.#served.set(number, { partition, isValid, admission, recovery });
    for (const connection of this.#host.connections) {
      if (connection.session !== undefined && isValid()) {
        connection.send(['owns', number, epoch], 1 << number);
      }
    }
    this.#promisedUntil = Math.max(this.#promisedUntil, clock.now() + recoverFor);
    if (partition.isRecovering) this.#recover(partition, recoverFor, recovery.signal);
    return { partition, recovered: recovery.signal };
  }

  /**
   * Stops serving a partition.
   *
   * @returns the clients that have requested locks in it
   */
  end(partition: Partition): readonly string[] {
    const { number } = partition;
    const served = this.#served.get(number);
    if (served?.partition !== partition) return [];
    // Flush first: messages that were queued while we owned the partition are still valid.
    for (const connection of [...this.#host.connections]) connection.flush();
    served.recovery.abort();
    const clients = served.admission.end();
    this.#served.delete(number);
    for (const connection of this.#host.connections) {
      connection.attached &= ~(1 << number);
      connection.registered &= ~(1 << number);
      connection.hellos.delete(number);
      if (connection.session !== undefined) connection.send(['gone', number], 0);
    }
    return clients;
  }

  ownsAll(partitions: number): boolean {
    for (let rest = partitions; rest !== 0; rest &= rest - 1) {
      const lowest = 31 - Math.clz32(rest & -rest);
      if (this.#served.get(lowest)?.isValid() !== true) return false;
    }
    return true;
  }

  entryBytes(): number {
    let bytes = 0;
    for (const { partition } of this.#served.values()) bytes += partition.entryBytes;
    return bytes;
  }

  /** Tells a new client which partitions this server owns. */
  announceTo(connection: Connection): void {
    for (const [number, { partition, isValid }] of this.#served) {
      if (isValid()) connection.send(['owns', number, partition.epoch], 1 << number);
    }
  }

  closed(connection: Connection): void {
    for (const { admission } of this.#served.values()) admission.closed(connection);
  }

  /**
   * Removes the client from all partitions.
   *
   * @returns how many locks it held
   */
  forget(session: string): number {
    let held = 0;
    for (const { partition, admission } of this.#served.values()) {
      held += partition.forget(session);
      admission.forget(session);
    }
    return held;
  }

  route(session: string, connection: Connection, message: PartitionMessage): void {
    const number = message.partition;
    const served = this.#served.get(number);
    // Ignore a message for a partition that this server no longer owns. The client is notified of that by a `gone`
    // message.
    if (!served) return;
    const isRegistered = ((connection.registered >> number) & 1) === 1;
    if (!isRegistered && !served.admission.admits(connection, session, message)) return;
    this.#dispatch(session, connection, served.partition, message);
  }

  #dispatch(
    session: string,
    connection: Connection,
    partition: Partition,
    message: PartitionMessage,
  ): void {
    const number = message.partition;
    if (message.kind === 'hello') {
      this.#handleHello(session, connection, partition, message);
      return;
    }
    if (((connection.attached >> number) & 1) === 0) return;
    switch (message.kind) {
      case 'get':
      case 'try':
        partition.get(session, message, message.kind === 'try');
        break;
      case 'free':
        partition.free(session, message.id);
        break;
      case 'share':
        partition.downgrade(session, message.id);
    }
  }

  #handleHello(
    session: string,
    connection: Connection,
    partition: Partition,
    { partition: number, epoch, holds, waits, isLast }: Hello,
  ): void {
    if (epoch !== partition.epoch) return;
    const whole = connection.hellos.get(number) ?? { holds: [] as Claim[], waits: [] as Claim[] };
    whole.holds.push(...holds);
    whole.waits.push(...waits);
    if (whole.holds.length + whole.waits.length > this.#options.limits.ofClient) {
      connection.reject('the client holds and waits for too many locks');
      return;
    }
    if (!isLast) {
      connection.hellos.set(number, whole);
      return;
    }
    connection.hellos.delete(number);
    connection.attached |= 1 << number;
    partition.hello(session, whole.holds, whole.waits);
  }

  handleHeartbeat(connection: Connection, beat: number): void {
    const partitions: [number, number][] = [];
    for (const [number, { partition, isValid }] of this.#served) {
      // Skip partitions that this server no longer owns. Otherwise `flush()` would close the connection, which other
      // partitions still use.
      if (((connection.attached >> number) & 1) === 1 && isValid()) {
        partitions.push([number, partition.epoch]);
      }
    }
    const all = partitions.reduce((bits, [number]) => bits | (1 << number), 0);
    connection.send(['beat', beat, partitions], all);
  }

  /**
   * Schedules the end of the partition's recovery, the phase in which the previous owner's clients report their locks.
   * The recovery ends after `recoverFor` ms. It ends earlier once every client has either reported or been proven dead.
   */
  #recover(partition: Partition, recoverFor: number, signal: AbortSignal): void {
    const { clock, watchForDeath } = this.#options;
    let watched: (() => void)[] = [];
    const watch = (): void => {
      // Restart the session watches, now only for the clients that have not reported their locks yet. The number of
      // watches is limited. Stopping the unneeded watches makes room for clients that could not be watched before.
      for (const end of watched) end();
      watched = partition.awaited.map((session) =>
        watchForDeath(session, undefined, () => this.#host.onClientDeath(session)),
      );
    };
    const ends = [
      clock.schedule(recoverFor, () => partition.recovered()),
      clock.schedule(WATCH_DELAY_MS, watch),
      clock.schedule(WAITER_RECOVERY_MS, () => {
        partition.stopWithholdingForWaiters();
        watch();
      }),
    ];
    signal.addEventListener('abort', () => {
      for (const end of [...ends, ...watched]) end();
    });
  }
}
