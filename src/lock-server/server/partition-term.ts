import { positiveInteger } from '../../protocol/entry.ts';
import { NAME_ANNOTATION, ROLE_LABEL, microTime, type Lease } from '../../protocol/lease.ts';
import { unlessAborted } from '../../util/abort.ts';
import { pause, type Clock } from '../../util/clock.ts';
import { isLeaseholdError, LeaseholdError } from '../../util/errors.ts';
import { leaseName, randomHex } from '../../protocol/lease-name.ts';
import { formatPairs, parsePairs } from '../../util/pairs.ts';
import type { Deps } from '../../util/deps.ts';
import { compareAndSwap } from '../../kube/lease/compare-and-swap.ts';
import type { LeaseApi } from '../../kube/lease/lease-api.ts';
import type { Failure, LeaseOutcome } from '../../kube/outcome.ts';
import { errorOf } from '../../kube/status-error.ts';
import { PARTITIONS } from './messages.ts';
import type { ClientListStore } from './admission.ts';
import type { ClientList } from './client-registry.ts';
import { formatClients, parseClients, withAnyLock, type Clients } from './recovery-state.ts';
import { SERVER_ROLE, serviceNames } from './service-names.ts';

/** The annotation on the Lease of a partition. Its value consists of `key=value` pairs. */
export const PARTITION_ANNOTATION = 'leasehold.dev/partition';
const FORMAT = 1;
/**
 * The date from which epoch numbers are counted. Each new owner of a partition starts a new epoch. Its epoch number is
 * the number of seconds since this date, or the previous epoch number plus 1 if that is higher.
 */
const EPOCH_0 = Date.UTC(2026, 0, 1);
/**
 * Returns when an epoch (one server's ownership of a partition) began, as Unix time in ms. It is accurate to a second,
 * unless owners change more than once per second.
 */
export function beganAt(epoch: number): number {
  return EPOCH_0 + epoch * 1_000;
}

/**
 * Returns the time by which the partition's current owner has finished its recovery, as Unix time in ms. During
 * recovery, the owner waits for the previous owner's clients to report their locks.
 *
 * @throws LeaseholdError `UNREADABLE_RECORD`
 */
export function recoveredBy(lease: Lease): number {
  const { epoch, ttl } = parseStoredTerm(lease);
  return beganAt(epoch) + ttl;
}

/** How long the first server retries creating the Leases of a new service. */
const CREATE_TIMEOUT_MS = 5_000;
/**
 * Timeout for the last write to a partition's Lease before a handover. It is short, because the next owner is waiting.
 */
const END_TIMEOUT_MS = 2_000;
/**
 * If the API server rejects a write of the client list, this server removes the list from the Lease. If that removal is
 * rejected too, it is retried after this delay.
 */
const RETRY_DELAY_MS = 1_000;

interface StoredTerm {
  readonly epoch: number;
  /**
   * The longest TTL that clients of this partition may rely on, in ms. The next owner may have to wait this long for
   * clients to report their locks. The value can be longer than the current owner's client TTL, because a previous
   * owner may have used a longer TTL. Once that longer TTL has passed, a handover lowers the value to the current
   * owner's client TTL.
   */
  readonly ttl: number;
  /**
   * The clients that may hold or wait for locks; undefined if they are unknown. While a server owns the partition, the
   * list contains every client to which the server may grant a lock. After a clean handover, the list contains the
   * server's clients at the time of the handover.
   */
  readonly clients: Clients | undefined;
  /** A random id that identifies the writer of this state. Each takeover of the partition generates a new id. */
  readonly by: string;
}

export interface TermContext {
  readonly api: LeaseApi;
  readonly deps: Deps;
}

/**
 * Takes over a partition by writing a new epoch number to the partition's Lease. This process must hold the partition's
 * lock. It must not serve the partition to any client before this call has finished. Sends one GET and one PUT.
 *
 * @returns undefined if `signal` aborted first
 * @throws LeaseholdError if the API server rejects a request, or `UNREADABLE_RECORD`
 */
export async function beginTerm(
  { api, deps }: TermContext,
  lease: string,
  ttl: number,
  signal: AbortSignal,
): Promise<PartitionTerm | undefined> {
  const { clock, random } = deps;
  const by = randomHex(random) + randomHex(random);
  /** The state that the partition's previous owner left in the Lease. */
  let before: StoredTerm | undefined;
  /** The Lease after the takeover was written. */
  let written: Lease | undefined;
  const found = await compareAndSwap<StoredTerm>(
    { api, clock, signal },
    lease,
    undefined,
    (current) => {
      const stored = current && parseStoredTerm(current);
      // An earlier write of this call succeeded, but its response was lost.
      if (stored?.by === by) {
        written = current;
        return { result: stored };
      }
      before = stored;
      const epoch = Math.floor((clock.wall() - EPOCH_0) / 1_000);
      const next: StoredTerm = {
        epoch: Math.max((stored?.epoch ?? 0) + 1, epoch),
        ttl: Math.max(stored?.ttl ?? 0, ttl),
        // Keep the previous owner's clients in the list, in case this server crashes too. Record that they may hold any
        // lock, because they may acquire other locks from now on.
        clients: stored?.clients && withAnyLock(stored.clients.keys()),
        by,
      };
      const text = withStored(current ?? newLease(api.namespace, lease), next, clock.wall());
      const done = (response: unknown): StoredTerm => {
        written = response as Lease;
        return next;
      };
      return { write: () => (current ? api.replace(text) : api.create(text)), done };
    },
  );
  if (!found) return undefined;
  return new PartitionTerm({ api, clock }, lease, ttl, found, written, before?.clients);
}

/** One server's period of ownership of one partition. It maintains the client list in the partition's Lease. */
class PartitionTerm implements ClientListStore {
  readonly epoch: number;
  /** The clients of the partition's previous owner, which must report their locks; undefined if they are unknown. */
  readonly awaited: Clients | undefined;
  /** How long clients may still rely on locks that previous owners of the partition granted, in ms. */
  readonly recoverFor: number;
  readonly names: ClientList;
  readonly #casContext: { readonly api: LeaseApi; readonly clock: Clock };
  readonly #name: string;
  readonly #ttl: number;
  readonly #first: StoredTerm;
  readonly #begunAt: number;
  #lease: Lease | undefined;
  #writing: Promise<unknown> = Promise.resolve();

  /**
   * @param ttl - how long this server keeps a client's locks after the client's last message, in ms
   * @param first - the state that this server wrote when it took over the partition
   */
  constructor(
    casContext: { readonly api: LeaseApi; readonly clock: Clock },
    name: string,
    ttl: number,
    first: StoredTerm,
    lease: Lease | undefined,
    awaited: Clients | undefined,
  ) {
    this.#casContext = casContext;
    this.#name = name;
    this.#ttl = ttl;
    this.#first = first;
    this.#begunAt = casContext.clock.now();
    this.#lease = lease;
    this.epoch = first.epoch;
    this.awaited = awaited;
    this.recoverFor = first.ttl;
    this.names = lease && parseStoredTerm(lease).clients;
  }

  write(names: ClientList, signal: AbortSignal): Promise<boolean> {
    const writing = this.#write(names, signal);
    this.#writing = writing;
    return writing;
  }

  /**
   * Writes the final client list, with each client's held and awaited locks, to the Lease. Call it after the server has
   * stopped serving the partition. Never rejects.
   */
  async end(clients: Clients | undefined): Promise<void> {
    const { clock } = this.#casContext;
    const found = this.#first;
    // The next owner is waiting, so give up after a timeout. That is safe, because the list already in the Lease
    // contains every client that may hold a lock.
    const until = clock.now() + END_TIMEOUT_MS;
    if (!(await settlesWithin(this.#writing, END_TIMEOUT_MS, clock))) return;
    // A previous owner may have granted locks with a longer TTL than this server uses. Keep the longer TTL in the Lease
    // until those locks have expired.
    const mayRely = clock.now() - this.#begunAt < found.ttl;
    const last = { ...found, ttl: mayRely ? found.ttl : this.#ttl, clients };
    await this.#replace(last, { timeoutMs: until - clock.now() }).catch(() => undefined);
  }

  async #write(clients: Clients | undefined, signal: AbortSignal): Promise<boolean> {
    try {
      return (await this.#replace({ ...this.#first, clients }, { signal })) === true;
    } catch {
      // The client list may have been rejected as too long, so remove it from the Lease below. That is safe: without a
      // list, the next owner waits a full TTL before it grants locks.
    }
    while (!signal.aborted) {
      try {
        await this.#replace({ ...this.#first, clients: undefined }, { signal });
        break;
      } catch (error) {
        // Stop retrying if the Lease is unreadable. That is safe, because no server can take over the partition until
        // an administrator repairs the Lease.
        if (isLeaseholdError(error, 'UNREADABLE_RECORD')) break;
        await pause(this.#casContext.clock, RETRY_DELAY_MS, signal);
      }
    }
    return false;
  }

  /**
   * Replaces the client list in the Lease.
   *
   * @returns false if the Lease now has no list, because it was deleted or changed by another writer; undefined if
   *   `signal` aborted first
   * @throws LeaseholdError if the API server rejects a request, or `UNREADABLE_RECORD`
   */
  #replace(
    next: StoredTerm,
    how: { readonly signal: AbortSignal } | { readonly timeoutMs: number },
  ): Promise<boolean | undefined> {
    const { api, clock } = this.#casContext;
    const known = { lease: this.#lease };
    return compareAndSwap({ api, clock, ...how }, this.#name, known, (current, inDoubt) => {
      this.#lease = current;
      if (!current) return { result: false };
      const stored = parseStoredTerm(current);
      const isOwn = stored.by === next.by;
      // If another server wrote the stored client list, the list may lack clients of this server. Remove the list in
      // that case, so that the partition's next owner does not trust an incomplete list.
      const text = withStored(
        current,
        isOwn ? next : { ...stored, clients: undefined },
        clock.wall(),
      );
      if (inDoubt && isSame(current, text)) return { result: isOwn };
      const done = (response: unknown): boolean => {
        this.#lease = response as Lease;
        return isOwn;
      };
      return { write: () => api.replace(text), done };
    });
  }
}

async function settlesWithin(
  promise: Promise<unknown>,
  delay: number,
  clock: Clock,
): Promise<boolean> {
  const late = new AbortController();
  const cancel = clock.schedule(delay, () => late.abort());
  await unlessAborted(promise, late.signal);
  cancel();
  return !late.signal.aborted;
}

/**
 * Creates the Leases of a new lock service: first one Lease per partition, then a marker Lease for the service.
 *
 * The marker must come last. Once the marker exists, servers assume that a missing partition Lease was deleted, and
 * that the partition may have unknown lock holders. The partition's first owner then waits a full TTL before it grants
 * locks.
 *
 * If a CREATE is not confirmed, this function therefore repeats all CREATEs while the marker is still absent. After
 * `CREATE_TIMEOUT_MS`, it creates the marker anyway.
 *
 * @throws LeaseholdError if the API server rejects a request
 */
export async function createService(
  { api, deps }: TermContext,
  name: string,
  ttl: number,
  signal: AbortSignal,
): Promise<void> {
  const { clock } = deps;
  const names = serviceNames(name);
  const { service } = names;
  const initial: StoredTerm = { epoch: 1, ttl, clients: new Map(), by: 'new' };
  const until = clock.now() + CREATE_TIMEOUT_MS;
  const create = async (): Promise<LeaseOutcome> => {
    const numbers = Array.from({ length: PARTITIONS }, (_, number) => number);
    const created = await Promise.all(
      numbers.map((number) => {
        const lease = newLease(api.namespace, names.partition(number));
        return api.create(withStored(lease, initial, clock.wall()));
      }),
    );
    const missing = created.find(mayBeMissing);
    if (!missing || clock.now() >= until) {
      return api.create(newLease(api.namespace, service, name));
    }
    const { retryAfter } = missing;
    return {
      kind: 'unknown',
      sent: false,
      error: errorOf(missing, `create ${service}`),
      retryAfter,
    };
  };
  await compareAndSwap<undefined>({ api, clock, signal }, service, undefined, (current) =>
    current ? { result: undefined } : { write: create, done: () => undefined },
  );
}

/**
 * Whether the Lease may still be missing after its CREATE. `AlreadyExists` is the only error that proves that the Lease
 * exists. The status 409 alone is no proof, because a ResourceQuota can also cause a 409.
 */
function mayBeMissing(created: LeaseOutcome): created is Failure {
  return (
    created.kind === 'unknown' || (created.kind === 'refused' && created.reason !== 'AlreadyExists')
  );
}

function newLease(namespace: string, name: string, original = name): Lease {
  const isNamed = leaseName(original).lease !== original || name !== original;
  return {
    metadata: {
      name,
      namespace,
      labels: { [ROLE_LABEL]: SERVER_ROLE },
      ...(isNamed ? { annotations: { [NAME_ANNOTATION]: original } } : {}),
    },
  };
}

function withStored(lease: Lease, { epoch, ttl, clients, by }: StoredTerm, wall: number): Lease {
  const known = clients && formatClients(clients);
  const text = formatPairs(Object.entries({ v: FORMAT, epoch, ttl, by, clients: known }));
  const annotations = { ...lease.metadata.annotations, [PARTITION_ANNOTATION]: text };
  return {
    ...lease,
    metadata: { ...lease.metadata, annotations },
    spec: { ...lease.spec, renewTime: microTime(wall) },
  };
}

function isSame(one: Lease, other: Lease): boolean {
  const [a, b] = [one, other].map(({ metadata }) => metadata.annotations?.[PARTITION_ANNOTATION]);
  return a === b;
}

/** @throws LeaseholdError `UNREADABLE_RECORD` */
function parseStoredTerm(lease: Lease): StoredTerm {
  const pairs = parsePairs(lease.metadata.annotations?.[PARTITION_ANNOTATION] ?? '');
  const [version, epoch, ttl] = ['v', 'epoch', 'ttl'].map((key) =>
    positiveInteger(pairs?.get(key)),
  );
  if (version === FORMAT && epoch !== undefined && ttl !== undefined) {
    const clients = parseClients(pairs?.get('clients'));
    return { epoch, ttl, clients, by: pairs?.get('by') ?? '' };
  }
  throw new LeaseholdError(
    'UNREADABLE_RECORD',
    `Lease ${lease.metadata.name} is not the state of a lock server that this version can read: update leasehold, or correct its annotation. Do not delete the Lease, or two programs could hold the same lock`,
  );
}
