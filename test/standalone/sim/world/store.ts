import type { Lease } from '../../../../src/protocol/lease.ts';
import type { LeasePatch } from '../../../../src/kube/lease/lease-api.ts';
import type { LeaseOutcome, Outcome } from '../../../../src/kube/outcome.ts';
import type { PatchOperation } from '../../../../src/protocol/json-patch.ts';
import { jsonPatch } from '../../../../src/testing/api-server/patch.ts';
import { unlessThrown } from '../../../../src/util/errors.ts';
import { conflict, done, invalid, notFound, refused } from './responses.ts';
import { FieldOwners } from './field-owners.ts';
import { frozen, isSame, jsonOf, merged } from './objects.ts';

export interface StoreEvent {
  readonly type: 'ADDED' | 'MODIFIED' | 'DELETED';
  readonly name: string;
  readonly version: number;
  /** The new state; for a deletion, the last state. */
  readonly lease: Lease;
  readonly before: Lease | undefined;
  readonly writer: Writer;
}

/** The author of a write: its field manager, and the simulated process. */
export interface Writer {
  readonly manager: string;
  /** The name of the simulated process. Undefined for manual edits and for Kubernetes controllers. */
  readonly process?: string | undefined;
}

export interface Conditions {
  readonly uid?: string | undefined;
  readonly resourceVersion?: string | undefined;
}

interface Stored {
  lease: Lease;
  owners: FieldOwners;
}

export const FIRST_REVISION = 1_000;
const LEASEHOLD: Writer = { manager: 'leasehold' };
const BY_HAND: Writer = { manager: 'kubectl-edit' };

/**
 * Stores the Leases of one namespace, with the semantics of etcd and the API server. All operations are synchronous.
 * Returned objects are frozen, and shared by all readers.
 */
export class LeaseStore {
  readonly #wall: () => number;
  readonly #leases = new Map<string, Stored>();
  readonly #listeners = new Map<string, Set<(event: StoreEvent) => void>>();
  readonly #observers: ((event: StoreEvent) => void)[] = [];
  readonly #history = new Map<string, StoreEvent[]>();
  readonly #order: StoreEvent[] = [];
  #revision = FIRST_REVISION;
  #created = 0;

  /** @param wall - the clock for the timestamps that the server sets */
  constructor(wall: () => number) {
    this.#wall = wall;
  }

  get revision(): number {
    return this.#revision;
  }

  names(): string[] {
    return [...this.#leases.keys()];
  }

  /**
   * Returns the names of the Leases with this role label. If `role` is undefined, returns the Leases that have no role
   * label.
   */
  withRole(role: string | undefined): string[] {
    return this.names().filter(
      (name) => this.peek(name)?.metadata.labels?.['leasehold.dev/role'] === role,
    );
  }

  /** Returns the stored Lease directly, without simulating a request. */
  peek(name: string): Lease | undefined {
    return this.#leases.get(name)?.lease;
  }

  /** The recorded write history of the Lease with this name. */
  eventsOf(name: string): readonly StoreEvent[] {
    return this.#history.get(name) ?? [];
  }

  /** Calls `listener` for every write of the Lease with this name, in order, until the returned function is called. */
  subscribe(name: string, listener: (event: StoreEvent) => void): () => void {
    let listeners = this.#listeners.get(name);
    if (!listeners) this.#listeners.set(name, (listeners = new Set()));
    listeners.add(listener);
    return () => void listeners.delete(listener);
  }

  /** Calls `observer` for every write, before any watcher is notified. */
  observe(observer: (event: StoreEvent) => void): void {
    this.#observers.push(observer);
  }

  get(name: string): LeaseOutcome {
    const stored = this.#leases.get(name);
    return stored ? done(stored.lease, this.#wall()) : notFound(name);
  }

  /** Reads from a stale cache: returns the Lease as it was `lag` writes ago. */
  getCached(name: string, lag: number): LeaseOutcome {
    const events = this.eventsOf(name);
    const last = events[events.length - 1 - lag];
    if (!last || last.type === 'DELETED') return notFound(name);
    return done(last.lease, this.#wall());
  }

  /** The number of writes of this Lease after `revision`. */
  writesSince(name: string, revision: number): number {
    return this.eventsOf(name).filter(({ version }) => version > revision).length;
  }

  create(lease: Lease, writer = LEASEHOLD): LeaseOutcome {
    const { name } = lease.metadata;
    if (this.#leases.has(name)) {
      return refused(409, 'AlreadyExists', `leases.coordination.k8s.io "${name}" already exists`);
    }
    const no = invalid(lease);
    if (no) return no;
    this.#created += 1;
    const metadata = {
      ...lease.metadata,
      uid: `uid-${this.#created}`,
      creationTimestamp: new Date(this.#wall()).toISOString().replace(/\.\d+Z/, 'Z'),
    };
    const stored = { lease, owners: new FieldOwners() };
    this.#leases.set(name, stored);
    return this.#store('ADDED', stored, { ...lease, metadata }, writer);
  }

  /**
   * Handles a PUT. If the Lease does not exist and the request has no uid, the Lease is created. Replacing an existing
   * Lease requires a resourceVersion.
   */
  replace(lease: Lease, writer = LEASEHOLD): LeaseOutcome {
    const { name, uid, resourceVersion } = lease.metadata;
    const stored = this.#leases.get(name);
    if (!stored) {
      return uid === undefined
        ? this.create(lease, writer)
        : conflict(name, 'Precondition failed: UID');
    }
    const mismatch = mismatchOf(stored.lease, { uid, resourceVersion });
    if (mismatch) return mismatch;
    if (resourceVersion === undefined) {
      return refused(422, 'Invalid', 'metadata.resourceVersion: must be specified for an update');
    }
    return this.#change(stored, lease, writer);
  }

  /** An RFC 7386 merge patch. */
  patch(name: string, patch: LeasePatch, writer = LEASEHOLD): LeaseOutcome {
    const stored = this.#leases.get(name);
    if (!stored) return notFound(name);
    const { lease } = stored;
    const { uid, resourceVersion } = patch.metadata as Conditions;
    if (uid !== undefined && uid !== '' && uid !== lease.metadata.uid) {
      const cause = { reason: 'FieldValueInvalid', field: 'metadata.uid' };
      return refused(422, 'Invalid', 'metadata.uid: Invalid value: field is immutable', [cause]);
    }
    const mismatch = mismatchOf(lease, { resourceVersion });
    if (mismatch) return mismatch;
    return this.#change(stored, merged(lease, patch) as Lease, writer);
  }

  /** An RFC 6902 JSON patch. */
  jsonPatch(name: string, operations: readonly PatchOperation[], writer = LEASEHOLD): LeaseOutcome {
    const stored = this.#leases.get(name);
    if (!stored) return notFound(name);
    const patched = unlessThrown(() => jsonPatch({ ...stored.lease }, operations));
    if (!patched) return refused(422, 'Invalid', 'the server rejected our request');
    return this.#change(stored, patched as Lease, writer);
  }

  remove(name: string, conditions: Conditions, writer = LEASEHOLD): Outcome<unknown> {
    const stored = this.#leases.get(name);
    if (!stored) return notFound(name);
    const mismatch = mismatchOf(stored.lease, conditions);
    if (mismatch) return mismatch;
    if (stored.lease.metadata.finalizers?.length) {
      const deletionTimestamp = new Date(this.#wall()).toISOString();
      if (stored.lease.metadata.deletionTimestamp) return done(stored.lease, this.#wall());
      const metadata = { ...stored.lease.metadata, deletionTimestamp };
      return this.#store('MODIFIED', stored, { ...stored.lease, metadata }, writer);
    }
    this.#delete(stored, writer);
    return done({ kind: 'Status', status: 'Success' }, this.#wall());
  }

  /** Deletes a Lease as `kubectl delete` does, without preconditions. */
  removeByHand(name: string): void {
    this.remove(name, {}, BY_HAND);
  }

  /** Patches a Lease as `kubectl` does. A null value removes the key. */
  editByHand(
    name: string,
    metadata: Record<string, Record<string, string | null> | string[]>,
    spec?: LeasePatch['spec'],
  ): LeaseOutcome {
    const patch = { metadata: { uid: '', ...metadata }, ...(spec ? { spec } : {}) };
    return this.patch(name, patch, BY_HAND);
  }

  /**
   * Restores etcd from a backup of this revision. Later writes are discarded, and new writes reuse their
   * resourceVersions.
   */
  restore(revision: number): void {
    const forgotten = this.#order.filter((event) => event.version > revision);
    this.#order.length -= forgotten.length;
    this.#revision = revision;
    for (const name of new Set(forgotten.map((event) => event.name))) {
      const kept = this.eventsOf(name).filter((event) => event.version <= revision);
      this.#history.set(name, kept);
      const last = kept.at(-1);
      if (!last || last.type === 'DELETED') this.#leases.delete(name);
      else this.#leases.set(name, { lease: last.lease, owners: FieldOwners.of(last.lease) });
    }
  }

  #change(stored: Stored, wanted: Lease, writer: Writer): LeaseOutcome {
    const { uid, resourceVersion, creationTimestamp, deletionTimestamp, managedFields } =
      stored.lease.metadata;
    const own = {
      uid,
      resourceVersion,
      creationTimestamp,
      managedFields,
      ...(deletionTimestamp && { deletionTimestamp }),
    } as object;
    const next: Lease = { ...wanted, metadata: { ...wanted.metadata, ...own } };
    const no = invalid(next);
    if (no) return no;
    if (isSame(next, stored.lease)) return done(stored.lease, this.#wall());
    if (deletionTimestamp && !next.metadata.finalizers?.length) {
      this.#delete(stored, writer);
      return done(next, this.#wall());
    }
    return this.#store('MODIFIED', stored, next, writer);
  }

  #delete({ lease }: Stored, writer: Writer): void {
    this.#leases.delete(lease.metadata.name);
    this.#revision += 1;
    const metadata = { ...lease.metadata, resourceVersion: String(this.#revision) };
    this.#publish('DELETED', frozen({ ...lease, metadata }), lease, writer);
  }

  #store(type: 'ADDED' | 'MODIFIED', stored: Stored, next: Lease, writer: Writer): LeaseOutcome {
    this.#revision += 1;
    const before = type === 'ADDED' ? undefined : stored.lease;
    stored.owners.wrote(before, next, writer.manager, this.#wall());
    const metadata = {
      ...next.metadata,
      resourceVersion: String(this.#revision),
      managedFields: stored.owners.list(),
    };
    stored.lease = frozen({ ...next, metadata });
    this.#publish(type, stored.lease, before, writer);
    return done(stored.lease, this.#wall());
  }

  #publish(
    type: StoreEvent['type'],
    lease: Lease,
    before: Lease | undefined,
    writer: Writer,
  ): void {
    const { name } = lease.metadata;
    const event: StoreEvent = { type, name, version: this.#revision, lease, before, writer };
    this.#order.push(event);
    const events = this.#history.get(name);
    if (events) events.push(event);
    else this.#history.set(name, [event]);
    for (const observer of this.#observers) observer(event);
    for (const listener of [...(this.#listeners.get(name) ?? [])]) listener(event);
  }
}

/** Returns the 409 response if the Lease does not meet these preconditions. */
export function mismatchOf({ metadata }: Lease, { uid, resourceVersion }: Conditions) {
  if (uid !== undefined && uid !== metadata.uid) {
    return conflict(metadata.name, 'Precondition failed: UID');
  }
  if (resourceVersion !== undefined && resourceVersion !== metadata.resourceVersion) {
    return conflict(metadata.name, 'the object has been modified');
  }
  return undefined;
}

/** Serializes the event as one JSON line of a watch response. */
export function lineOf({ type, lease }: Pick<StoreEvent, 'type' | 'lease'>): string {
  return `{"type":"${type}","object":${jsonOf(lease)}}`;
}
