import { Awaited, type Clients, type Hashes } from './awaited.ts';
import {
  contradict,
  disagreement,
  isBefore,
  mayHold,
  type Entry,
  type KeptLock,
} from './kept-lock.ts';
import { bytesOf } from './memory-budget.ts';
import { hashOf, type LockRequest, type Claim, type FromPartition } from './messages.ts';

/** What one partition keeps at most; beyond that it refuses. */
export interface Limits {
  /** Holds and waits of one client. */
  readonly ofClient: number;
  /** Waits for one lock. */
  readonly ofLock: number;
  /** Holds and waits in all. */
  readonly ofPartition: number;
}

/** The counter of tokens and tickets has 29 bits; a new epoch begins with 0. */
const MOST_COUNTED = 2 ** 29 - 1;

export interface PartitionOptions {
  readonly number: number;
  readonly epoch: number;
  /**
   * Clients of the last owner, which have said no hello yet. Undefined if nobody knows who they are: then the recovery ends
   * only by {@link Partition.recovered}.
   */
  readonly awaited: Clients | undefined;
  readonly limits: Limits;
  /** Whether the server has no memory for new requests. Holds and waits from an earlier owner are still accepted. */
  readonly isOutOfMemory?: () => boolean;
  /** Grants, and requests beyond a limit: counted here, for metrics. */
  readonly counts: { granted: number; refused: number };
  readonly wall: () => number;
  /** Sends to a client if that is attached. Otherwise its next hello repairs the difference. */
  readonly tell: (client: string, message: FromPartition) => void;
  readonly onRecovered: () => void;
  /** Few tokens are left in this epoch. */
  readonly onFull: () => void;
}

/**
 * The locks of one partition during one epoch, in memory. It starts empty, in recovery: clients of the last owner claim
 * what they hold. Until they have, nobody is granted a lock that one of them may hold. If nobody knows them, that is any lock.
 */
export class Partition {
  readonly number: number;
  readonly epoch: number;
  readonly #options: PartitionOptions;
  readonly locks = new Map<string, KeptLock>();
  isRecovering = true;
  /** Holds and waits in all. */
  entries = 0;
  /** The estimated memory of all holds and waits. */
  entryBytes = 0;
  readonly #clients = new Map<string, Map<number, Entry>>();
  /** Undefined if unknown, or after the recovery. */
  #awaited: Awaited | undefined;
  #counter = 0;

  constructor(options: PartitionOptions) {
    this.number = options.number;
    this.epoch = options.epoch;
    this.#options = options;
    this.#awaited = options.awaited && new Awaited(options.awaited);
    if (this.#awaited?.size === 0) this.recovered();
  }

  /** Clients that the recovery waits for as they may hold locks, as far as they are known. */
  get awaited(): readonly string[] {
    const clients = [...(this.#awaited?.clients ?? [])];
    return clients.flatMap(([name, { held }]) => (held?.size === 0 ? [] : [name]));
  }

  /** How many holds and waits the client with the most of them has. */
  get ofBusiest(): number {
    let most = 0;
    for (const { size } of this.#clients.values()) most = Math.max(most, size);
    return most;
  }

  has(client: string): boolean {
    return (this.#clients.get(client)?.size ?? 0) > 0 || this.#awaited?.has(client) === true;
  }

  /** All that the client holds or waits for: it may be granted that at any time. */
  locksOf(client: string): Hashes {
    const entries = [...(this.#clients.get(client)?.values() ?? [])];
    return new Set(entries.map(({ lock }) => hashOf(lock.name)));
  }

  /**
   * Everybody with something in here, for the next owner.
   *
   * @returns undefined if nobody knows them all
   */
  clients(): Clients | undefined {
    if (this.isRecovering && !this.#awaited) return undefined;
    const clients = new Map(this.#awaited?.clients);
    for (const [client, entries] of this.#clients) {
      if (entries.size === 0) continue;
      const hashes = (isHeld: boolean): Hashes =>
        new Set(
          [...entries.values()].flatMap(({ holds, lock }) =>
            holds === isHeld ? [hashOf(lock.name)] : [],
          ),
        );
      clients.set(client, { held: hashes(true), waited: hashes(false) });
    }
    return clients;
  }

  /** The recovery waits no longer for those who only waited: they lose nothing but their place. */
  awaitHolders(): void {
    this.#awaited?.forgetWaits();
    this.#recoverFurther();
  }

  /** The whole truth about what a client holds and waits for: what it leaves out is free. */
  hello(client: string, holds: readonly Claim[], waits: readonly Claim[]): void {
    const mine = this.#of(client);
    const named = new Set([...holds, ...waits].map(([id]) => id));
    const touched = new Set<KeptLock>();
    for (const entry of [...mine.values()]) {
      if (named.has(entry.id)) continue;
      this.#remove(entry);
      touched.add(entry.lock);
    }
    const lost: number[] = [];
    for (const claim of holds) {
      const known = mine.get(claim[0]);
      if (known?.holds) {
        touched.add(known.lock);
      } else if (!known && this.#mayClaim(client, claim[1]) && this.#claim(client, claim)) {
        touched.add(this.#lockOf(claim[1]));
      } else {
        lost.push(claim[0]);
      }
    }
    this.#options.tell(client, ['ok', this.number, this.epoch, lost]);
    for (const claim of waits) {
      const known = mine.get(claim[0]);
      if (known?.holds) this.#tellGrant(known);
      else if (!known && claim[6] > 0) this.#enqueue(client, claim, false);
      touched.add(this.#lockOf(claim[1]));
    }
    // The request may have been lost with the last connection.
    for (const entry of mine.values()) {
      if (entry.asked === null) continue;
      this.#options.tell(client, ['wanted', this.number, entry.id, entry.asked]);
    }
    for (const lock of touched) this.#serve(lock);
    for (const [id, name, mode, weight, of, data, epoch, counter] of waits) {
      const waiter = mine.get(id);
      // Without a ticket it begins to wait only now, and may be refused.
      if (!waiter) this.get(client, [id, name, mode, weight, of, data], false);
      // Without its ticket, a waiter would lose its place under the next owner.
      else if (!waiter.holds && (waiter.epoch !== epoch || waiter.counter !== counter)) {
        this.#tellPlace(waiter);
      }
    }
    this.#heardOf(client);
  }

  get(client: string, request: LockRequest, isTry: boolean): void {
    const [id, name, mode, weight, of] = request;
    const mine = this.#of(client);
    if (mine.has(id)) return;
    const lock = this.#lockOf(name);
    const other = lock.holders[0] ?? lock.queue[0];
    const refuse = (code: string, message: string): void => {
      this.#options.tell(client, ['no', this.number, id, code, message]);
      this.#serve(lock);
    };
    if (other && contradict(other, mode, of)) {
      refuse('PERMITS_DISAGREE', disagreement(other, mode, of));
      return;
    }
    const { limits } = this.#options;
    const limit =
      mine.size >= limits.ofClient
        ? `this client holds and waits for ${String(limits.ofClient)} locks of this part of the server`
        : lock.queue.length >= limits.ofLock
          ? `${String(limits.ofLock)} callers wait for the lock`
          : this.entries >= limits.ofPartition
            ? `this part of the server has ${String(limits.ofPartition)} holders and waiters`
            : this.#options.isOutOfMemory?.()
              ? 'connections and locks use all the memory of the server'
              : undefined;
    if (limit !== undefined) {
      this.#options.counts.refused += 1;
      refuse('SERVER_LIMIT', `${limit}, which is the limit`);
      return;
    }
    const isKept = this.#isKept(name);
    if (isKept || lock.queue.length > 0 || !mayHold(lock, mode, weight, of)) {
      if (isTry && !isKept) this.#options.tell(client, ['taken', this.number, id]);
      else this.#tellPlace(this.#enqueue(client, [...request, 0, 0], isTry));
    } else {
      this.#grant(this.#add(client, request, isTry));
    }
  }

  free(client: string, id: number): void {
    const entry = this.#clients.get(client)?.get(id);
    if (entry) {
      this.#remove(entry);
      // The next one hears first, as it has waited for longer.
      this.#serve(entry.lock);
    }
    this.#options.tell(client, ['freed', this.number, id]);
  }

  /** A holder only reads from now on. Its new token is higher than that with which it wrote. */
  share(client: string, id: number): void {
    const entry = this.#clients.get(client)?.get(id);
    if (!entry?.holds) return;
    entry.mode = 'shared';
    this.#count(entry);
    this.#tellGrant(entry);
    this.#serve(entry.lock);
  }

  /**
   * A client relies on nothing any more.
   *
   * @returns how many locks it held
   */
  forget(client: string): number {
    const entries = [...(this.#clients.get(client)?.values() ?? [])];
    const held = entries.filter(({ holds }) => holds).length;
    for (const entry of entries) this.#remove(entry);
    this.#clients.delete(client);
    for (const { lock } of entries) this.#serve(lock);
    this.#heardOf(client);
    return held;
  }

  ask(entry: Entry, why: string): void {
    entry.asked = why;
    this.#options.tell(entry.client, ['wanted', this.number, entry.id, why]);
  }

  /** Somebody takes the lock from a holder by force, or a waiter out of the queue. */
  take(entry: Entry, why: string): void {
    this.#options.tell(entry.client, ['lost', this.number, entry.id, why]);
    this.#remove(entry);
    this.#serve(entry.lock);
  }

  /** Nobody can rely on a hold from before this epoch any more, except those who have claimed it. */
  recovered(): void {
    if (!this.isRecovering) return;
    this.isRecovering = false;
    this.#awaited = undefined;
    this.#serveQueues();
    this.#options.onRecovered();
  }

  #of(client: string): Map<number, Entry> {
    let mine = this.#clients.get(client);
    if (!mine) {
      mine = new Map<number, Entry>();
      this.#clients.set(client, mine);
    }
    return mine;
  }

  #lockOf(name: string): KeptLock {
    let lock = this.locks.get(name);
    if (!lock) {
      lock = { name, holders: [], queue: [] };
      this.locks.set(name, lock);
    }
    return lock;
  }

  #heardOf(client: string): void {
    if (!this.#awaited?.has(client)) return;
    this.#awaited.heard(client);
    this.#recoverFurther();
  }

  #recoverFurther(): void {
    if (this.#awaited?.size === 0) this.recovered();
    else this.#serveQueues();
  }

  /** Whether somebody may hold the lock who has not said so yet. */
  #isKept(lock: string): boolean {
    return this.isRecovering && (this.#awaited?.keepsBack(hashOf(lock)) ?? true);
  }

  #mayClaim(client: string, lock: string): boolean {
    return this.isRecovering && (this.#awaited?.mayClaim(client, hashOf(lock)) ?? true);
  }

  /** Grants what is not kept back any more. Tries that have waited for that do not wait for other holders. */
  #serveQueues(): void {
    for (const lock of [...this.locks.values()]) {
      if (lock.queue.length === 0 || this.#isKept(lock.name)) continue;
      this.#serve(lock);
      for (const entry of lock.queue.filter(({ isTry }) => isTry)) {
        this.#options.tell(entry.client, ['taken', this.number, entry.id]);
        this.#remove(entry);
      }
      this.#serve(lock);
    }
  }

  #add(
    client: string,
    [id, name, mode, weight, of, data]: LockRequest | Claim,
    isTry: boolean,
  ): Entry {
    const since = this.#options.wall();
    const lock = this.#lockOf(name);
    // Without spreads, which take longer than all else here.
    const entry: Entry = {
      client,
      id,
      lock,
      mode,
      weight,
      of,
      data,
      isTry,
      epoch: 0,
      counter: 0,
      holds: false,
      since,
      asked: null,
    };
    this.#of(client).set(id, entry);
    this.entries += 1;
    this.entryBytes += bytesOf(entry);
    return entry;
  }

  /** A hold from before this epoch. If claims contradict each other, the later grants count. */
  #claim(client: string, claim: Claim): boolean {
    const [, name, mode, weight, of, , epoch, counter] = claim;
    if (epoch >= this.epoch) return false;
    const lock = this.#lockOf(name);
    const later = lock.holders.filter((other) => isBefore({ epoch, counter }, other));
    if (!mayHold({ holders: later }, mode, weight, of)) return false;
    while (!mayHold(lock, mode, weight, of)) {
      const oldest = lock.holders.reduce((one, other) => (isBefore(other, one) ? other : one));
      this.take(oldest, 'somebody was granted it later');
    }
    const entry = this.#add(client, claim, false);
    Object.assign(entry, { epoch, counter, holds: true });
    entry.lock.holders.push(entry);
    return true;
  }

  /** Queues it by its ticket, or at the end with a new one. */
  #enqueue(client: string, claim: Claim, isTry: boolean): Entry {
    const [, , , , , , epoch, counter] = claim;
    const entry = this.#add(client, claim, isTry);
    if (epoch === 0 || epoch > this.epoch) this.#count(entry);
    else Object.assign(entry, { epoch, counter });
    const { queue } = entry.lock;
    let place = queue.length;
    while (place > 0 && isBefore(entry, queue[place - 1] ?? entry)) place -= 1;
    if (place === queue.length) queue.push(entry);
    else queue.splice(place, 0, entry);
    return entry;
  }

  #remove(entry: Entry): void {
    const { client, id, holds, lock } = entry;
    if (!this.#clients.get(client)?.delete(id)) return;
    this.entries -= 1;
    this.entryBytes -= bytesOf(entry);
    const among = holds ? lock.holders : lock.queue;
    if (among.length === 1) among.pop();
    else among.splice(among.indexOf(entry), 1);
  }

  /** Grants the lock to those who may have it, in the order of the queue. */
  #serve(lock: KeptLock): void {
    const { queue, holders, name } = lock;
    if (queue.length > 0 && !this.#isKept(name)) {
      for (let next = queue[0]; next; next = queue[0]) {
        if (!mayHold(lock, next.mode, next.weight, next.of)) break;
        queue.shift();
        this.#grant(next);
      }
    }
    // It may have been emptied before, and there be another one of its name.
    const isEmpty = holders.length + queue.length === 0;
    if (isEmpty && this.locks.get(name) === lock) this.locks.delete(name);
  }

  #grant(entry: Entry): void {
    this.#count(entry);
    entry.holds = true;
    entry.since = this.#options.wall();
    entry.lock.holders.push(entry);
    this.#options.counts.granted += 1;
    this.#tellGrant(entry);
  }

  #count(entry: Entry): void {
    this.#counter += 1;
    if (this.#counter === MOST_COUNTED >> 1) this.#options.onFull();
    if (this.#counter > MOST_COUNTED) throw new Error('the tokens of this epoch are used up');
    entry.epoch = this.epoch;
    entry.counter = this.#counter;
  }

  #tellGrant({ client, id, epoch, counter }: Entry): void {
    this.#options.tell(client, ['got', this.number, id, epoch, counter]);
  }

  #tellPlace(entry: Entry): void {
    const { client, id, epoch, counter, lock } = entry;
    const before = lock.queue.indexOf(entry);
    this.#options.tell(client, ['queued', this.number, id, epoch, counter, before]);
  }
}
