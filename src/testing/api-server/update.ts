import {
  create,
  ordered,
  withDefaults,
  withKeptFields,
  withNamespace,
  withoutGatedFields,
} from './create.ts';
import { managedAfterUpdate } from './managed-fields.ts';
import {
  formatTime,
  isSameJson,
  listAt,
  objectAt,
  textAt,
  withMetadata,
  type KubeObject,
  type ManagedFieldsEntry,
} from './object.ts';
import type { DeleteOptions, Propagation, WriteOptions } from './options.ts';
import type { Route } from './api-request.ts';
import { storageResource, type Resource } from './resources.ts';
import {
  badRequest,
  conflict,
  forbidden,
  forbiddenValue,
  invalid,
  invalidValue,
  notFound,
  StatusError,
  type Cause,
} from './api-status.ts';
import type { Context } from './object-store.ts';
import { validate, validateUpdate } from './validation.ts';

export interface Updated {
  readonly object: KubeObject;
  readonly created: boolean;
}

/** The key of a route's object in the store. */
export function routeKey({ namespace, name = '' }: Route): string {
  return namespace === undefined ? name : `${namespace}/${name}`;
}

/** Handles PUT: replaces an object. A missing object is created if the resource has `createsOnUpdate`. */
export function replace(
  context: Context,
  route: Route,
  sent: KubeObject,
  options: WriteOptions,
): Updated {
  const { resource, namespace, name = '' } = route;
  const object = withNamespace(sent, namespace, resource);
  checkName(object, name);
  const existing = context.store.get(resource.storage, routeKey(route));
  const { uid } = object.metadata;
  if (uid !== undefined && uid !== existing?.metadata.uid) {
    if (!existing && !resource.createsOnUpdate) throw notFound(resource, name);
    const key = `/registry/${resource.storage}/${routeKey(route)}`;
    const why = `Precondition failed: UID in precondition: ${uid}, UID in object meta: ${existing?.metadata.uid ?? ''}`;
    const problem = `StorageError: invalid object, Code: 4, Key: ${key}, ResourceVersion: 0, AdditionalErrorMsg: ${why}`;
    throw conflict(resource, name, problem);
  }
  if (!existing) {
    // As in kube-apiserver, even a PUT to a subresource such as `status` creates a missing Service.
    if (!resource.createsOnUpdate) throw notFound(resource, name);
    const fresh = withMetadata(object, { resourceVersion: undefined });
    return { object: create(context, resource, namespace, fresh, options), created: true };
  }
  return { object: update(context, route, existing, object, options), created: false };
}

export function checkName(object: KubeObject, name: string): void {
  const given = object.metadata.name ?? '';
  if (given === name) return;
  throw badRequest(
    given === ''
      ? `the name of the object (${name} based on URL) was undeterminable: name must be provided`
      : `the name of the object (${given}) does not match the name on the URL (${name})`,
  );
}

/** Validates the update and replaces `existing` with `sent`. */
export function update(
  context: Context,
  route: Route,
  existing: KubeObject,
  sent: KubeObject,
  options: WriteOptions,
): KubeObject {
  const { resource, subresource, name = '' } = route;
  checkVersion(resource, name, sent.metadata.resourceVersion ?? '', existing);
  const full = nextObject(route, existing, sent);
  const next = withoutGatedFields(full, resource.storage);
  const writer = { manager: options.fieldManager, subresource };
  const now = formatTime(context.clock.wall());
  // If a client has cleared `managedFields`, field ownership is not tracked until the next server-side apply.
  const isTracked = (full.metadata.managedFields ?? []).length > 0;
  const managedFields =
    options.managedFields ??
    (isTracked ? managedAfterUpdate(existing, full, resource, writer, now) : undefined);
  if (isSameJson(next, existing) && hasSameWriters(managedFields, existing)) return existing;
  const causes = [
    ...validateUpdate(next, existing),
    ...validate(next, resource),
    ...(subresource === undefined ? validateKindUpdate(next, existing, resource) : []),
  ];
  if (causes.length > 0) throw invalid(storageResource(resource.storage), name, causes);
  const managed = ordered(withMetadata(next, { managedFields }));
  if (options.dryRun) return managed;
  if (isRemovable(managed, resource)) {
    // Removing the last finalizer deletes the object. The watch event contains the object before this update, and the
    // response contains the updated object.
    context.store.delete(resource.storage, existing);
    return managed;
  }
  return context.store.put(resource.storage, managed);
}

function checkVersion(
  resource: Resource,
  name: string,
  version: string,
  existing: KubeObject,
): void {
  if (version === '' || version === '0') {
    if (resource.updatesUnconditionally) return;
    const cause = invalidValue('metadata.resourceVersion', 0, 'must be specified for an update');
    throw invalid(resource, name, [cause], 'plural');
  }
  if (!/^\d+$/.test(version)) {
    const message = `strconv.ParseUint: parsing "${version}": invalid syntax`;
    throw new StatusError(500, undefined, message);
  }
  if (version === existing.metadata.resourceVersion) return;
  const why =
    'the object has been modified; please apply your changes to the latest version and try again';
  throw conflict(resource, name, why);
}

/**
 * Builds the object to store for an update. Fields that the client cannot change keep their stored values. Some fields
 * also keep their stored values if the client omits them.
 */
function nextObject(
  { resource, subresource }: Route,
  existing: KubeObject,
  sent: KubeObject,
): KubeObject {
  const old = existing.metadata;
  const given = sent.metadata;
  const metadata = {
    uid: given.uid ?? old.uid,
    resourceVersion: old.resourceVersion,
    generation: old.generation,
    creationTimestamp: old.creationTimestamp,
    deletionTimestamp: given.deletionTimestamp ?? old.deletionTimestamp,
    deletionGracePeriodSeconds: given.deletionGracePeriodSeconds ?? old.deletionGracePeriodSeconds,
    managedFields: effectiveManagedFields(given.managedFields, old.managedFields),
  };
  if (subresource === 'status') {
    const { labels, annotations, finalizers } = given;
    const own = withMetadata(existing, { labels, annotations, finalizers });
    return ordered({ ...own, status: sent.status ?? {} });
  }
  if (subresource === 'finalize') {
    const spec = { ...objectAt(existing, 'spec'), finalizers: objectAt(sent, 'spec').finalizers };
    return ordered({ ...existing, spec });
  }
  const { status: _, ...rest } = sent;
  const own: KubeObject = withMetadata(rest, metadata);
  const kept = withKeptFields(withDefaults(own, resource.storage), existing, resource.storage);
  const { status } = existing;
  const spec = resource.storage === 'namespaces' ? { spec: existing.spec } : {};
  const next = { ...kept, ...spec, ...(status === undefined ? {} : { status }) };
  const isNewSpec = !isSameJson(next.spec, existing.spec);
  return ordered(
    old.generation !== undefined && isNewSpec
      ? withMetadata(next, { generation: old.generation + 1 })
      : next,
  );
}

/** Returns the `managedFields` that the client has sent, or the stored `managedFields` if the client has sent none. */
function effectiveManagedFields(
  given: readonly ManagedFieldsEntry[] = [],
  old: readonly ManagedFieldsEntry[] | undefined,
): readonly ManagedFieldsEntry[] | undefined {
  if (isReset(given)) return undefined;
  return given.length > 0 ? given : old;
}

/** Whether the client asks to clear `managedFields`. A client does that by sending `[{}]`. */
function isReset(entries: readonly unknown[] | undefined): boolean {
  return entries?.length === 1 && Object.keys(entries[0] as object).length === 0;
}

/** Whether all managers own the same fields as before. Times are ignored. */
function hasSameWriters(
  entries: readonly ManagedFieldsEntry[] | undefined,
  { metadata }: KubeObject,
): boolean {
  const timeless = (of: readonly ManagedFieldsEntry[] = []): object[] =>
    of.map(({ time: _, ...entry }) => entry);
  return isSameJson(timeless(entries), timeless(metadata.managedFields));
}

/** Whether a terminating object can be removed now. The object must have no finalizer and no remaining grace period. */
function isRemovable(object: KubeObject, { storage }: Resource): boolean {
  const { deletionTimestamp, finalizers = [], deletionGracePeriodSeconds = 0 } = object.metadata;
  if (deletionTimestamp === undefined || finalizers.length > 0) return false;
  if (deletionGracePeriodSeconds > 0) return false;
  return storage !== 'namespaces' || !hasOwnFinalizers(object);
}

function validateKindUpdate(
  next: KubeObject,
  existing: KubeObject,
  { storage }: Resource,
): Cause[] {
  if (storage === 'pods') return validatePodUpdate(next, existing);
  if (storage !== 'configmaps' || existing.immutable !== true) return [];
  const changed = ['data', 'binaryData'].filter((part) => !isSameJson(next[part], existing[part]));
  if (next.immutable !== true) changed.unshift('immutable');
  return changed.map((field) =>
    forbiddenValue(field, 'field is immutable when `immutable` is set'),
  );
}

const MUTABLE_POD_FIELDS = [
  'activeDeadlineSeconds',
  'tolerations',
  'terminationGracePeriodSeconds',
  'nodeName',
  'schedulingGates',
];

function validatePodUpdate(next: KubeObject, existing: KubeObject): Cause[] {
  if (isSameJson(fixedSpec(next), fixedSpec(existing))) return [];
  const why =
    'pod updates may not change fields other than `spec.containers[*].image`,`spec.initContainers[*].image`,`spec.activeDeadlineSeconds`,`spec.tolerations` (only additions to existing tolerations),`spec.terminationGracePeriodSeconds` (allow it to be set to 1 if it was previously negative)';
  return [forbiddenValue('spec', why)];
}

function fixedSpec(pod: KubeObject): object {
  const spec: Record<string, unknown> = { ...objectAt(pod, 'spec') };
  for (const key of MUTABLE_POD_FIELDS) Reflect.deleteProperty(spec, key);
  for (const key of ['containers', 'initContainers']) {
    spec[key] = listAt(spec, key).map((container) => ({ ...container, image: '' }));
  }
  return spec;
}

/** Namespaces that cannot be deleted. */
const PROTECTED_NAMESPACES = new Set(['default', 'kube-system', 'kube-public']);
const DEFAULT_GRACE_SECONDS = 30;

interface Deletion {
  /** The object after the deletion, or its last state. */
  readonly object: KubeObject;
  /**
   * Whether the object was removed. False if the object is only marked for deletion, because of a finalizer or a grace
   * period.
   */
  readonly gone: boolean;
}

/** Deletes an object, or marks it for deletion if it has a finalizer or a grace period. */
export function remove(
  context: Context,
  resource: Resource,
  existing: KubeObject,
  options: DeleteOptions,
): Deletion {
  const { store, clock } = context;
  const { storage } = resource;
  checkPreconditions(resource, existing, options);
  const { name = '', deletionTimestamp } = existing.metadata;
  const finalizers = withPropagation(existing.metadata.finalizers ?? [], options.propagation);
  if (storage === 'namespaces' && PROTECTED_NAMESPACES.has(name)) {
    throw forbidden(resource, name, 'this namespace may not be deleted');
  }
  const now = clock.wall();
  const put = (object: KubeObject): Deletion => ({
    object: options.dryRun ? object : store.put(storage, object),
    gone: false,
  });

  if (storage === 'namespaces' && hasOwnFinalizers(existing)) {
    if (deletionTimestamp !== undefined) return { object: existing, gone: false };
    const marked = withMetadata(existing, { deletionTimestamp: formatTime(now) });
    return put(ordered({ ...marked, status: { phase: 'Terminating' } }));
  }
  const seconds = storage === 'pods' ? gracePeriod(existing, options) : 0;
  const known = existing.metadata.deletionGracePeriodSeconds;
  if (deletionTimestamp !== undefined && seconds > 0 && seconds >= (known ?? 0)) {
    return { object: existing, gone: false };
  }
  const marked = markedForDeletion(withMetadata(existing, { finalizers }), seconds, now);
  if (seconds > 0) return put(marked);
  if (finalizers.length > 0) {
    return deletionTimestamp !== undefined &&
      known === 0 &&
      isSameJson(finalizers, existing.metadata.finalizers)
      ? { object: existing, gone: false }
      : put(marked);
  }
  const last = storage === 'pods' ? marked : existing;
  return { object: options.dryRun ? last : store.delete(storage, last), gone: true };
}

function checkPreconditions(
  resource: Resource,
  { metadata }: KubeObject,
  { uid, resourceVersion }: DeleteOptions,
): void {
  const { name = '' } = metadata;
  if (uid !== undefined && uid !== metadata.uid) {
    const why = `the UID in the precondition (${uid}) does not match the UID in record (${metadata.uid ?? ''}). The object might have been deleted and then recreated`;
    throw conflict(resource, name, why, 'kind');
  }
  if (resourceVersion !== undefined && resourceVersion !== metadata.resourceVersion) {
    const why = `the ResourceVersion in the precondition (${resourceVersion}) does not match the ResourceVersion in record (${metadata.resourceVersion ?? ''}). The object might have been modified`;
    throw conflict(resource, name, why, 'kind');
  }
}

/**
 * The garbage collector's finalizers. The collector removes such a finalizer after it has orphaned or deleted the
 * object's dependents.
 */
export const COLLECTOR = { Orphan: 'orphan', Foreground: 'foregroundDeletion' } as const;

export function withoutCollector(finalizers: readonly string[]): readonly string[] {
  return finalizers.filter((name) => name !== COLLECTOR.Orphan && name !== COLLECTOR.Foreground);
}

function withPropagation(
  finalizers: readonly string[],
  propagation: Propagation | undefined,
): readonly string[] {
  if (propagation === undefined) return finalizers;
  const others = withoutCollector(finalizers);
  return propagation === 'Background' ? others : [...others, COLLECTOR[propagation]];
}

function hasOwnFinalizers(namespace: KubeObject): boolean {
  return listAt(namespace, 'spec', 'finalizers').length > 0;
}

function markedForDeletion(existing: KubeObject, seconds: number, now: number): KubeObject {
  const { generation } = existing.metadata;
  const isFirst = existing.metadata.deletionTimestamp === undefined;
  return ordered(
    withMetadata(existing, {
      deletionTimestamp: formatTime(now + seconds * 1_000),
      deletionGracePeriodSeconds: seconds,
      generation: generation !== undefined && isFirst ? generation + 1 : generation,
    }),
  );
}

/** Returns a Pod's grace period in seconds. Returns 0 if the Pod has no node or has terminated. */
function gracePeriod(pod: KubeObject, { gracePeriod: requested }: DeleteOptions): number {
  const phase = textAt(pod, 'status', 'phase');
  if (textAt(pod, 'spec', 'nodeName') === '' || phase === 'Succeeded' || phase === 'Failed') {
    return 0;
  }
  const { terminationGracePeriodSeconds: own } = objectAt(pod, 'spec');
  return requested ?? (typeof own === 'number' ? own : DEFAULT_GRACE_SECONDS);
}
