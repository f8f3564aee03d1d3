import { expect } from 'vitest';
import type { ClusterAccess } from '../../../harness/cluster/access.ts';
import type { WatchEvent } from '../../../harness/cluster/client.ts';
import type { Held, Leasehold } from '../../../src/index.ts';
import { FENCE_SCALE } from '../../../src/protocol/fence.ts';
import type { Lease } from '../../../src/protocol/lease.ts';
import { parseRecord, type LockRecord } from '../../../src/protocol/record.ts';

export const FRONT = 'front.leasehold.dev/';
export const BUSY_LOCK = 'busy';

/** The state that a granting write has stored. Each letter is a client. The labels are sorted. */
interface Handover {
  readonly holder: string;
  readonly queue: string;
  readonly labels: string;
}

interface Site {
  readonly cluster: ClusterAccess;
  readonly namespace: string;
}

interface Turn {
  readonly held: Promise<Held>;
  /** The client, if another of its callers waits when this turn ends. */
  readonly rejoins?: Leasehold;
}

type Connect = (name: string) => Promise<Leasehold>;

/**
 * Drives the queue of one lock step by step, with clients that are named by letters. The library hides a rejected write
 * by falling back to another, so this class reports the states that its own watch has received.
 */
export class BusyLock implements AsyncDisposable {
  readonly #events: AsyncIterator<WatchEvent<Lease>>;
  readonly #watching: AbortController;
  readonly #clients: Leasehold[] = [];
  /** The name of each client, by the id of its session. */
  readonly #names = new Map<string, string>();
  /** The holder and the waiters, in the expected order. */
  readonly #turns: Turn[] = [];

  private constructor(events: AsyncIterable<WatchEvent<Lease>>, watching: AbortController) {
    this.#events = events[Symbol.asyncIterator]();
    this.#watching = watching;
  }

  static async watch({ cluster, namespace }: Site): Promise<BusyLock> {
    const watching = new AbortController();
    // Importing `leasePath` would make each compatibility project transform the whole library.
    const leases = `/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases`;
    const path = `${leases}?resourceVersion=0&fieldSelector=metadata.name%3D${BUSY_LOCK}`;
    return new BusyLock(await cluster.watch<Lease>(path, watching.signal), watching);
  }

  /**
   * Connects these clients, which request the lock one after the other.
   *
   * @param rejoining - the clients that rejoin the queue once
   */
  async enqueue(names: string, rejoining: string, connect: Connect): Promise<void> {
    for (const name of names) {
      const leasehold = await connect(name);
      this.#clients.push(leasehold);
      const held = acquire(leasehold);
      this.#turns.push(rejoining.includes(name) ? { held, rejoins: leasehold } : { held });
      const { holders, queue } = await this.#next((record) => this.#hasAllTurns(record));
      for (const session of [...holders, ...queue].map(sessionOf)) {
        if (!this.#names.has(session)) this.#names.set(session, name);
      }
    }
  }

  /** Hands the lock over `times` times, and expects growing fences. Default: until the queue is empty. */
  async serve(times = Number.POSITIVE_INFINITY): Promise<Handover[]> {
    const handovers: Handover[] = [];
    while (handovers.length < times) {
      const [current, next] = this.#turns;
      if (!current || !next) break;
      this.#turns.shift();
      const { fence } = await this.#handOver(current);
      const record = await this.#next(({ holders }) => holders[0]?.fence === fence / FENCE_SCALE);
      handovers.push(this.#describe(record));
      // The client may rejoin by a separate write.
      if (!this.#hasAllTurns(record)) await this.#next((later) => this.#hasAllTurns(later));
    }
    return handovers;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#events.return?.();
    this.#watching.abort();
    await Promise.all(this.#clients.map((leasehold) => leasehold.close()));
  }

  /** Ends a turn, and returns the hold of the next one. */
  async #handOver({ held, rejoins }: Turn): Promise<Held> {
    const previous = await held;
    if (rejoins) this.#turns.push({ held: acquire(rejoins) });
    await previous.release();
    // Without the race, a grant in the wrong order would only show as a timeout.
    const turn = await Promise.race(this.#turns.map((one) => one.held.then(() => one)));
    const next = await turn.held;
    expect(next.fence).toBeGreaterThan(previous.fence);
    // A client passes the lock between its own callers several times before it lets other clients go first.
    if (rejoins && next.fence / FENCE_SCALE === previous.fence / FENCE_SCALE) {
      this.#turns.pop();
      return this.#handOver({ held: turn.held, rejoins });
    }
    expect(this.#turns.indexOf(turn), 'the queue position of the new holder').toBe(0);
    return next;
  }

  #hasAllTurns({ holders, queue }: LockRecord): boolean {
    return holders.length + queue.length === this.#turns.length;
  }

  async #next(matches: (record: LockRecord) => boolean): Promise<LockRecord> {
    for (;;) {
      const event = await this.#events.next();
      if (event.done) throw new Error('the watch of the lock has ended');
      const record = parseRecord(event.value.object);
      if (matches(record)) return record;
    }
  }

  #describe({ holders, queue, lease }: LockRecord): Handover {
    const nameOf = (session: string): string => this.#names.get(session) ?? session;
    const labels = Object.keys(lease.metadata.labels ?? {}).filter((key) => key.startsWith(FRONT));
    return {
      holder: holders.map(sessionOf).map(nameOf).join(''),
      queue: queue.map(sessionOf).map(nameOf).join(''),
      labels: labels
        .map((key) => nameOf(key.slice(FRONT.length)))
        .toSorted()
        .join(''),
    };
  }
}

/**
 * Serves eleven clients, of which `j` and `k` are far enough back to ask for labels. `b` rejoins as far back, in a write
 * that changes no label. `h` rejoins in a write that does.
 */
export async function serveLongQueue(site: Site, connect: Connect): Promise<Handover[]> {
  await using lock = await BusyLock.watch(site);
  await lock.enqueue('abcdefghijk', 'bh', connect);
  return await lock.serve();
}

/** The result of {@link serveLongQueue} if the API server accepts every write. */
export const LABELLED_HANDOVERS: readonly Handover[] = [
  { holder: 'b', queue: 'cdefghijk', labels: '' },
  { holder: 'c', queue: 'defghijkb', labels: '' },
  { holder: 'd', queue: 'efghijkb', labels: '' },
  { holder: 'e', queue: 'fghijkb', labels: '' },
  { holder: 'f', queue: 'ghijkb', labels: '' },
  { holder: 'g', queue: 'hijkb', labels: '' },
  { holder: 'h', queue: 'ijkb', labels: 'j' },
  { holder: 'i', queue: 'jkbh', labels: 'jk' },
  { holder: 'j', queue: 'kbh', labels: 'bjk' },
  { holder: 'k', queue: 'bh', labels: 'bk' },
  { holder: 'b', queue: 'h', labels: 'b' },
  { holder: 'h', queue: '', labels: '' },
];

function acquire(leasehold: Leasehold): Promise<Held> {
  const held = leasehold.lock(BUSY_LOCK).acquire({ timeout: '10m' });
  // After a failed assertion, closing the clients rejects the remaining calls.
  held.catch(() => undefined);
  return held;
}

function sessionOf({ id }: { readonly id: string }): string {
  return id.slice(0, id.indexOf('-'));
}
