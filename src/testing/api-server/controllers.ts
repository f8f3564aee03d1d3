import { create, ordered } from './create.ts';
import { withMetadata, type KubeObject } from './object.ts';
import type { DeleteOptions } from './options.ts';
import { RESOURCES, storageResource } from './resources.ts';
import { keyOf, type Context, type StoreEvent } from './object-store.ts';
import { COLLECTOR, remove, withoutCollector } from './update.ts';

/** How long the emulated controllers take to react. The controllers of a real cluster have a similar delay. */
const DELAY_MS = 50;

/** The namespaces that exist in every cluster. */
const INITIAL_NAMESPACES = ['default', 'kube-node-lease', 'kube-public', 'kube-system'];

const STORAGES = new Set(RESOURCES.map(({ storage }) => storage));

const DEFAULT_DELETE_OPTIONS: DeleteOptions = {
  dryRun: false,
  gracePeriod: undefined,
  uid: undefined,
  resourceVersion: undefined,
  propagation: undefined,
};

/** Where an object is stored. */
interface ObjectLocation {
  readonly storage: string;
  readonly key: string;
}

/**
 * Emulates the built-in controllers: creates a service account in each namespace, deletes the content of deleted
 * namespaces, and garbage-collects objects whose owners no longer exist.
 */
export class Controllers {
  readonly #context: Context;
  /** The dependents of each owner, indexed by the owner's uid and then by `<storage> <key>`. */
  readonly #owned = new Map<string, Map<string, ObjectLocation>>();
  readonly #cancels = new Set<() => void>();
  #unsubscribe = (): void => undefined;

  constructor(context: Context) {
    this.#context = context;
  }

  start(): void {
    const { store } = this.#context;
    for (const storage of STORAGES) {
      for (const object of store.list(storage)) this.#indexOwners(storage, object);
    }
    this.#unsubscribe = store.subscribe((event) => this.#onEvent(event));
    for (const name of INITIAL_NAMESPACES) {
      if (!store.get('namespaces', name)) this.#create('namespaces', name);
    }
    // Resume namespace deletions that were in progress in the restored state.
    for (const namespace of store.list('namespaces')) {
      if (namespace.metadata.deletionTimestamp !== undefined) this.#purgeNamespace(namespace);
    }
  }

  stop(): void {
    this.#unsubscribe();
    for (const cancel of this.#cancels) cancel();
  }

  #onEvent({ type, storage, key, object }: StoreEvent): void {
    const { store } = this.#context;
    const { deletionTimestamp, namespace, name = '', uid = '', finalizers = [] } = object.metadata;
    const isBeingDeleted = type !== 'DELETED' && deletionTimestamp !== undefined;
    if (storage === 'namespaces') {
      const hasAccount = store.get('serviceaccounts', `${name}/default`) !== undefined;
      if (type === 'ADDED' && !hasAccount) this.#create('serviceaccounts', 'default', name);
      if (isBeingDeleted) this.#purgeNamespace(object);
    } else if (type === 'DELETED' && namespace !== undefined) {
      const inside = store.get('namespaces', namespace);
      if (inside?.metadata.deletionTimestamp !== undefined) this.#purgeNamespace(inside);
    }
    if (isBeingDeleted && withoutCollector(finalizers).length < finalizers.length) {
      this.#later(() => this.#releaseOwner({ storage, key }, uid));
    }
    if (type === 'DELETED') {
      if (this.#owned.has(uid)) this.#later(() => this.#collectOwned(uid));
    } else if (this.#indexOwners(storage, object)) {
      this.#later(() => this.#collectOrphan({ storage, key }));
    }
  }

  /** Indexes the object under its owners. Returns whether any owner is missing. */
  #indexOwners(storage: string, object: KubeObject): boolean {
    let isOrphan = false;
    const key = keyOf(object);
    for (const { uid } of object.metadata.ownerReferences ?? []) {
      const owned = this.#owned.getOrInsertComputed(uid, () => new Map());
      owned.set(`${storage} ${key}`, { storage, key });
      isOrphan ||= !this.#exists(uid, object);
    }
    return isOrphan;
  }

  #collectOwned(owner: string): void {
    const owned = this.#owned.get(owner)?.values() ?? [];
    this.#owned.delete(owner);
    for (const location of owned) this.#collectOrphan(location);
  }

  /**
   * Handles foreground and orphan deletion. Deletes or orphans the owner's dependents, and then removes the garbage
   * collector's finalizer from the owner.
   */
  #releaseOwner({ storage, key }: ObjectLocation, uid: string): void {
    const { store } = this.#context;
    const owner = store.get(storage, key);
    if (owner?.metadata.uid !== uid) return;
    const { finalizers = [], deletionGracePeriodSeconds = 0 } = owner.metadata;
    for (const location of this.#owned.get(uid)?.values() ?? []) {
      const dependent = store.get(location.storage, location.key);
      const { ownerReferences = [], deletionTimestamp } = dependent?.metadata ?? {};
      const others = ownerReferences.filter((owned) => owned.uid !== uid);
      if (!dependent || others.length === ownerReferences.length) continue;
      if (finalizers.includes(COLLECTOR.Orphan)) {
        const released = ordered(withMetadata(dependent, { ownerReferences: others }));
        store.put(location.storage, released);
      } else if (deletionTimestamp === undefined) {
        remove(this.#context, storageResource(location.storage), dependent, DEFAULT_DELETE_OPTIONS);
      }
    }
    const left = withoutCollector(finalizers);
    const released = ordered(withMetadata(owner, { finalizers: left }));
    if (left.length > 0 || deletionGracePeriodSeconds > 0) store.put(storage, released);
    else store.delete(storage, owner);
  }

  /** Deletes the object if all of its owners are gone. An object without owner references is kept. */
  #collectOrphan({ storage, key }: ObjectLocation): void {
    const object = this.#context.store.get(storage, key);
    const owners = object?.metadata.ownerReferences ?? [];
    if (!object || owners.length === 0) return;
    if (owners.some(({ uid }) => this.#exists(uid, object))) return;
    remove(this.#context, storageResource(storage), object, DEFAULT_DELETE_OPTIONS);
  }

  #exists(owner: string, owned: KubeObject): boolean {
    const reference = owned.metadata.ownerReferences?.find(({ uid }) => uid === owner);
    const resource = RESOURCES.find(({ kind }) => kind === reference?.kind);
    // This server does not store objects of the owner's kind, so assume that the owner exists.
    if (!resource || !reference) return true;
    const { namespace = '' } = owned.metadata;
    const key = resource.namespaced ? `${namespace}/${reference.name}` : reference.name;
    return this.#context.store.get(resource.storage, key)?.metadata.uid === owner;
  }

  /** Deletes the content of a namespace, and then the namespace. */
  #purgeNamespace(namespace: KubeObject): void {
    const { name = '', uid } = namespace.metadata;
    this.#later(() => {
      const { store } = this.#context;
      if (store.get('namespaces', name)?.metadata.uid !== uid) return;
      let isEmpty = true;
      for (const storage of STORAGES) {
        if (storage === 'namespaces') continue;
        for (const object of store.list(storage, `${name}/`)) {
          const options = { ...DEFAULT_DELETE_OPTIONS, gracePeriod: 0 };
          const { gone } = remove(this.#context, storageResource(storage), object, options);
          isEmpty &&= gone;
        }
      }
      const current = store.get('namespaces', name);
      if (isEmpty && current) store.delete('namespaces', current);
    });
  }

  #create(storage: string, name: string, namespace?: string): void {
    const resource = storageResource(storage);
    const object = { kind: resource.kind, apiVersion: 'v1', metadata: { name } };
    const options = { dryRun: false, fieldManager: '', managedFields: [] };
    create(this.#context, resource, namespace, object, options);
  }

  #later(task: () => void): void {
    const cancel = this.#context.clock.schedule(DELAY_MS, () => {
      this.#cancels.delete(cancel);
      task();
    });
    this.#cancels.add(cancel);
  }
}
