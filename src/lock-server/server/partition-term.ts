import { positiveInteger } from '../../protocol/entry.ts';
import { NAME_ANNOTATION, ROLE_LABEL, microTime, type Lease } from '../../protocol/lease.ts';
import { unlessAborted } from '../../util/abort.ts';
import { pause, type Clock } from '../../util/clock.ts';
import { isLeaseholdError, LeaseholdError } from '../../util/errors.ts';
import { leaseName, randomHex } from '../../protocol/lease-name.ts';
import { formatPairs, parsePairs } from '../../util/pairs.ts';
import type { Parts } from '../../util/parts.ts';
import { compareAndSwap } from '../../kube/lease/compare-and-swap.ts';
import type { LeaseApi } from '../../kube/lease/lease-api.ts';
import type { Failure, LeaseOutcome } from '../../kube/outcome.ts';
import { errorOf } from '../../kube/status-error.ts';
import { PARTITIONS } from './messages.ts';
import type { NameList } from './admission.ts';
import type { Names } from './named.ts';
import { formatClients, parseClients, withAnyLock, type Clients } from './awaited.ts';
import { SERVER_ROLE, serviceNames } from './service-names.ts';

/** On the Lease of a partition: `key=value` pairs. */
export const PARTITION_ANNOTATION = 'leasehold.dev/partition';
const FORMAT = 1;
/** Epochs are seconds since then, unless owners change more often than once a second. */
const EPOCH_0 = Date.UTC(2026, 0, 1);
/** When an epoch began, to the second, unless owners change more often: milliseconds since 1970. */
export function beganAt(epoch: number): number {
  return EPOCH_0 + epoch * 1_000;
}

/**
 * When a recovery that began with the epoch in this Lease is over at the latest: milliseconds since 1970.
 *
 * @throws LeaseholdError `UNREADABLE_RECORD`
 */
export function recoveredBy(lease: Lease): number {
  const { epoch, ttl } = storedIn(lease);
  return beganAt(epoch) + ttl;
}

/** So long a new server tries to create all Leases of a new service. */
const CREATE_PATIENCE_MS = 5_000;
/** A server that ends an epoch does not wait longer for the API server: others wait for it. */
const END_PATIENCE_MS = 2_000;
/** After a refusal of a list, and of its removal. */
const REFUSED_MS = 1_000;

interface Stored {
  readonly epoch: number;
  /** The longest time for which clients were told that they count: milliseconds. */
  readonly ttl: number;
  /**
   * Who may hold locks or wait: all whom the owner serves, or those who did when the epoch ended in order. Undefined if nobody
   * knows.
   */
  readonly clients: Clients | undefined;
  /** The term that wrote it. */
  readonly by: string;
}

export interface TermContext {
  readonly api: LeaseApi;
  readonly parts: Parts;
}

/**
 * Begins an epoch of a partition whose lock this process holds, before it answers anybody. Sends one GET and one PUT.
 *
 * @returns undefined if `signal` has aborted before
 * @throws LeaseholdError of a refusal, or `UNREADABLE_RECORD`
 */
export async function beginTerm(
  { api, parts }: TermContext,
  lease: string,
  ttl: number,
  signal: AbortSignal,
): Promise<PartitionTerm | undefined> {
  const { clock, random } = parts;
  const by = randomHex(random) + randomHex(random);
  /** What was there before the first write of this term. */
  let before: Stored | undefined;
  /** The Lease as this term has written it. */
  let written: Lease | undefined;
  const found = await compareAndSwap<Stored>({ api, clock, signal }, lease, undefined, (now) => {
    const stored = now && storedIn(now);
    // An earlier write of this call was done, and its answer lost.
    if (stored?.by === by) {
      written = now;
      return { result: stored };
    }
    before = stored;
    const epoch = Math.floor((clock.wall() - EPOCH_0) / 1_000);
    const next: Stored = {
      epoch: Math.max((stored?.epoch ?? 0) + 1, epoch),
      ttl: Math.max(stored?.ttl ?? 0, ttl),
      // This owner may crash, too. Who of them holds which lock changes from now on.
      clients: stored?.clients && withAnyLock(stored.clients.keys()),
      by,
    };
    const text = withStored(now ?? newLease(api.namespace, lease), next, clock.wall());
    const done = (answer: unknown): Stored => {
      written = answer as Lease;
      return next;
    };
    return { write: () => (now ? api.replace(text) : api.create(text)), done };
  });
  if (!found) return undefined;
  return new PartitionTerm({ api, clock }, lease, ttl, found, written, before?.clients);
}

/** One owner's epoch of one partition, as its Lease has it. That names the clients of this process. */
class PartitionTerm implements NameList {
  readonly epoch: number;
  /** The clients of the last owner; undefined if nobody knows them. */
  readonly awaited: Clients | undefined;
  /** For how long nobody can be sure that all of them have given up: milliseconds. */
  readonly recoverFor: number;
  readonly names: Names;
  readonly #workshop: { readonly api: LeaseApi; readonly clock: Clock };
  readonly #name: string;
  readonly #ttl: number;
  readonly #first: Stored;
  readonly #begunAt: number;
  #lease: Lease | undefined;
  #writing: Promise<unknown> = Promise.resolve();

  /**
   * @param ttl - for how long this process tells clients that they count: milliseconds
   * @param first - what the first write of the term has stored
   */
  constructor(
    workshop: { readonly api: LeaseApi; readonly clock: Clock },
    name: string,
    ttl: number,
    first: Stored,
    lease: Lease | undefined,
    awaited: Clients | undefined,
  ) {
    this.#workshop = workshop;
    this.#name = name;
    this.#ttl = ttl;
    this.#first = first;
    this.#begunAt = workshop.clock.now();
    this.#lease = lease;
    this.epoch = first.epoch;
    this.awaited = awaited;
    this.recoverFor = first.ttl;
    this.names = lease && storedIn(lease).clients;
  }

  write(names: Names, signal: AbortSignal): Promise<boolean> {
    const writing = this.#write(names, signal);
    this.#writing = writing;
    return writing;
  }

  /** Writes down what clients hold and wait for, when they are served no more. Never rejects. */
  async end(clients: Clients | undefined): Promise<void> {
    const { clock } = this.#workshop;
    const found = this.#first;
    // Others wait for this. Without it, an older list names everybody who may hold a lock.
    const until = clock.now() + END_PATIENCE_MS;
    if (!(await isOverBy(this.#writing, END_PATIENCE_MS, clock))) return;
    // Clients may still rely on what an earlier owner has promised.
    const mayRely = clock.now() - this.#begunAt < found.ttl;
    const last = { ...found, ttl: mayRely ? found.ttl : this.#ttl, clients };
    await this.#replace(last, { patience: until - clock.now() }).catch(() => undefined);
  }

  async #write(clients: Clients | undefined, signal: AbortSignal): Promise<boolean> {
    try {
      return (await this.#replace({ ...this.#first, clients }, { signal })) === true;
    } catch {
      // It may be refused for its length. Without a list, the next owner waits for everybody.
    }
    while (!signal.aborted) {
      try {
        await this.#replace({ ...this.#first, clients: undefined }, { signal });
        break;
      } catch (error) {
        // Nobody can take over from that, until a person has repaired it.
        if (isLeaseholdError(error, 'UNREADABLE_RECORD')) break;
        await pause(this.#workshop.clock, REFUSED_MS, signal);
      }
    }
    return false;
  }

  /**
   * Replaces what the Lease says about clients.
   *
   * @returns false if it has no list, as it was deleted or written by others; undefined if `signal` aborted before
   * @throws LeaseholdError of a refusal, or `UNREADABLE_RECORD`
   */
  #replace(
    next: Stored,
    how: { readonly signal: AbortSignal } | { readonly patience: number },
  ): Promise<boolean | undefined> {
    const { api, clock } = this.#workshop;
    const known = { lease: this.#lease };
    return compareAndSwap({ api, clock, ...how }, this.#name, known, (now, inDoubt) => {
      this.#lease = now;
      if (!now) return { result: false };
      const stored = storedIn(now);
      const isOwn = stored.by === next.by;
      // What others have written may lack clients of this term. Without a list, nobody relies on it.
      const text = withStored(now, isOwn ? next : { ...stored, clients: undefined }, clock.wall());
      if (inDoubt && isSame(now, text)) return { result: isOwn };
      const done = (answer: unknown): boolean => {
        this.#lease = answer as Lease;
        return isOwn;
      };
      return { write: () => api.replace(text), done };
    });
  }
}

async function isOverBy(promise: Promise<unknown>, delay: number, clock: Clock): Promise<boolean> {
  const late = new AbortController();
  const cancel = clock.schedule(delay, () => late.abort());
  await unlessAborted(promise, late.signal);
  cancel();
  return !late.signal.aborted;
}

/**
 * Creates the Leases of a new service, in which nobody holds a lock. The last one shows that it is not new any more: if
 * another one is missing later, it was deleted, and nobody knows who holds locks there. So if a CREATE was not confirmed,
 * it looks again whether the service is still new, and repeats them all. Without one of them, the first owner of that
 * partition has to wait for clients that may exist.
 *
 * @throws LeaseholdError of a refusal
 */
export async function createService(
  { api, parts }: TermContext,
  name: string,
  ttl: number,
  signal: AbortSignal,
): Promise<void> {
  const { clock } = parts;
  const names = serviceNames(name);
  const { service } = names;
  const nobody: Stored = { epoch: 1, ttl, clients: new Map(), by: 'new' };
  const until = clock.now() + CREATE_PATIENCE_MS;
  const create = async (): Promise<LeaseOutcome> => {
    const numbers = Array.from({ length: PARTITIONS }, (_, number) => number);
    const created = await Promise.all(
      numbers.map((number) => {
        const lease = newLease(api.namespace, names.partition(number));
        return api.create(withStored(lease, nobody, clock.wall()));
      }),
    );
    const missing = created.find(isMissingStill);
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
  await compareAndSwap<undefined>({ api, clock, signal }, service, undefined, (now) =>
    now ? { result: undefined } : { write: create, done: () => undefined },
  );
}

/** Whether the Lease may not exist after its CREATE. A conflict may also be that of a quota. */
function isMissingStill(created: LeaseOutcome): created is Failure {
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

function withStored(lease: Lease, { epoch, ttl, clients, by }: Stored, wall: number): Lease {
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
function storedIn(lease: Lease): Stored {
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
    `Lease ${lease.metadata.name} is not the state of a lock server that this version can read: update leasehold, or correct its annotation. Without the Lease two programs could hold the same lock`,
  );
}
