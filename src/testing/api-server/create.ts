import type { Random } from '../../util/clock.ts';
import { emptyObject } from './body.ts';
import { managedAfterUpdate } from './managed-fields.ts';
import {
  formatTime,
  listAt,
  objectAt,
  withMetadata,
  type Json,
  type KubeObject,
} from './object.ts';
import type { WriteOptions } from './options.ts';
import { storageResource, type Resource } from './resources.ts';
import {
  alreadyExists,
  badRequest,
  forbidden,
  invalid,
  notFound,
  StatusError,
} from './api-status.ts';
import { keyOf, type Context } from './object-store.ts';
import { validate } from './validation.ts';

/** Stores a new object. */
export function create(
  context: Context,
  resource: Resource,
  namespace: string | undefined,
  object: KubeObject,
  options: Pick<WriteOptions, 'dryRun' | 'fieldManager' | 'managedFields'>,
): KubeObject {
  const { storage } = resource;
  const { clock, random, store } = context;
  const named = withName(withNamespace(object, namespace, resource), random);
  const { name = '' } = named.metadata;
  checkNamespace(context, named, resource);
  const now = formatTime(clock.wall());
  const { status: _, ...sent } = named;
  const fresh = withMetadata(sent, {
    uid: randomUuid(random),
    resourceVersion: undefined,
    generation: undefined,
    creationTimestamp: now,
    deletionTimestamp: undefined,
    deletionGracePeriodSeconds: undefined,
    managedFields: undefined,
  });
  const defaulted = withDefaults(fresh, storage);
  const writer = { manager: options.fieldManager, subresource: undefined };
  const managedFields =
    options.managedFields ??
    managedAfterUpdate(emptyObject(resource), defaulted, resource, writer, now);
  const managed = withMetadata(withoutGatedFields(defaulted, storage), { managedFields });
  const causes = validate(managed, resource);
  if (causes.length > 0) throw invalid(storageResource(storage), name, causes);
  if (object.metadata.resourceVersion !== undefined && object.metadata.resourceVersion !== '0') {
    const message = 'resourceVersion should not be set on objects to be created';
    throw new StatusError(500, undefined, message);
  }
  const existing = store.get(storage, keyOf(managed));
  if (existing) {
    throw alreadyExists(resource, name, existing.metadata.deletionTimestamp !== undefined);
  }
  const complete = ordered(withInitialState(managed, storage, random));
  return options.dryRun ? complete : store.put(storage, complete);
}

const METADATA_ORDER = [
  'name',
  'generateName',
  'namespace',
  'uid',
  'resourceVersion',
  'generation',
  'creationTimestamp',
  'deletionTimestamp',
  'deletionGracePeriodSeconds',
  'labels',
  'annotations',
  'ownerReferences',
  'finalizers',
  'managedFields',
] as const;

/** Puts the metadata fields in the same order as kube-apiserver, and drops empty ones. */
export function ordered(object: KubeObject): KubeObject {
  const { kind, apiVersion, metadata, ...rest } = object;
  const inOrder: Record<string, unknown> = {};
  for (const key of METADATA_ORDER) {
    // Reserve the position of resourceVersion, which the store sets later.
    if (key === 'resourceVersion' || !isEmpty(metadata[key])) inOrder[key] = metadata[key];
  }
  return { kind, apiVersion, metadata: inOrder, ...rest };
}

function isEmpty(value: unknown): boolean {
  return (
    value === undefined ||
    value === '' ||
    (typeof value === 'object' && value !== null && Object.keys(value).length === 0)
  );
}

export function withNamespace(
  object: KubeObject,
  namespace: string | undefined,
  resource: Resource,
): KubeObject {
  const given = object.metadata.namespace;
  if (!resource.namespaced) return withMetadata(object, { namespace: undefined });
  if (given !== undefined && given !== namespace) {
    throw badRequest(
      'the namespace of the provided object does not match the namespace sent on the request',
    );
  }
  return withMetadata(object, { namespace });
}

const SUFFIX_CHARACTERS = 'bcdfghjklmnpqrstvwxz2456789';

/** If the object has only `generateName`, names it with that prefix and five random characters. */
function withName(object: KubeObject, random: Random): KubeObject {
  const { name, generateName } = object.metadata;
  if (name !== undefined || generateName === undefined) return object;
  const character = (): string =>
    SUFFIX_CHARACTERS[Math.floor(random() * SUFFIX_CHARACTERS.length)] ?? 'x';
  const suffix = Array.from({ length: 5 }, character).join('');
  return withMetadata(object, { name: `${generateName}${suffix}` });
}

export function randomUuid(random: Random): string {
  const digit = (): string => Math.floor(random() * 16).toString(16);
  const digits = (count: number): string => Array.from({ length: count }, digit).join('');
  const variant = '89ab'[Math.floor(random() * 4)] ?? '8';
  return `${digits(8)}-${digits(4)}-4${digits(3)}-${variant}${digits(3)}-${digits(12)}`;
}

function checkNamespace({ store }: Context, object: KubeObject, resource: Resource): void {
  if (!resource.namespaced) return;
  const { namespace = '', name = '' } = object.metadata;
  const found = store.get('namespaces', namespace);
  if (!found) throw notFound(storageResource('namespaces'), namespace);
  if (found.metadata.deletionTimestamp === undefined) return;
  const message = `namespace ${namespace} is being terminated`;
  const cause = { reason: 'NamespaceTerminating', message, field: 'metadata.namespace' };
  const why = `unable to create new content in namespace ${namespace} because it is being terminated`;
  throw forbidden(resource, name, why, [cause]);
}

/** Sets the defaults that the API server adds before it computes `managedFields`. */
export function withDefaults(object: KubeObject, storage: string): KubeObject {
  if (storage === 'namespaces') {
    const { labels, name = '' } = object.metadata;
    return withMetadata(object, { labels: { ...labels, 'kubernetes.io/metadata.name': name } });
  }
  if (storage === 'pods') return { ...object, spec: podSpecWithDefaults(objectAt(object, 'spec')) };
  if (storage !== 'services') return object;
  const ports = listAt(object, 'spec', 'ports').map((port) => ({ targetPort: port.port, ...port }));
  return {
    ...object,
    spec: {
      sessionAffinity: 'None',
      type: 'ClusterIP',
      internalTrafficPolicy: 'Cluster',
      ...objectAt(object, 'spec'),
      ...(ports.length === 0 ? {} : { ports }),
    },
  };
}

/**
 * Removes fields behind feature gates that are off by default. The API server does this after it
 * has computed `managedFields`.
 */
export function withoutGatedFields(object: KubeObject, storage: string): KubeObject {
  if (storage !== 'leases') return object;
  const { strategy: _, preferredHolder: __, ...spec } = objectAt(object, 'spec');
  return { ...object, spec };
}

function podSpecWithDefaults(spec: Json): Json {
  return {
    restartPolicy: 'Always',
    terminationGracePeriodSeconds: 30,
    dnsPolicy: 'ClusterFirst',
    securityContext: {},
    schedulerName: 'default-scheduler',
    enableServiceLinks: true,
    ...spec,
    containers: listAt(spec, 'containers').map((container) => ({
      terminationMessagePath: '/dev/termination-log',
      terminationMessagePolicy: 'File',
      imagePullPolicy: pullPolicy(typeof container.image === 'string' ? container.image : ''),
      ...container,
    })),
  };
}

function pullPolicy(image: string): string {
  const tag = /:([^/:@]+)$/.exec(image)?.[1];
  return image.includes('@') || (tag !== undefined && tag !== 'latest') ? 'IfNotPresent' : 'Always';
}

/** Sets the fields that the API server itself adds to a new object. These fields have no field manager. */
function withInitialState(object: KubeObject, storage: string, random: Random): KubeObject {
  const spec = objectAt(object, 'spec');
  switch (storage) {
    case 'namespaces':
      return { ...object, spec: { finalizers: ['kubernetes'] }, status: { phase: 'Active' } };
    case 'services':
      return { ...object, status: { loadBalancer: {} }, spec: withClusterIp(spec, random) };
    case 'pods': {
      const status = { phase: 'Pending', qosClass: qosClass(spec) };
      return { ...withMetadata(object, { generation: 1 }), spec: admittedPodSpec(spec), status };
    }
    default:
      return object;
  }
}

function withClusterIp(spec: Json, random: Random): Json {
  if (spec.type === 'ExternalName') return spec;
  const number = 1 + Math.floor(random() * 65_533);
  const allocated = `10.96.${number >> 8}.${number & 255}`;
  const clusterIP = typeof spec.clusterIP === 'string' ? spec.clusterIP : allocated;
  return {
    clusterIPs: [clusterIP],
    ipFamilies: ['IPv4'],
    ipFamilyPolicy: 'SingleStack',
    ...spec,
    clusterIP,
  };
}

const TOLERATED = ['node.kubernetes.io/not-ready', 'node.kubernetes.io/unreachable'];

function admittedPodSpec(spec: Json): Json {
  const account = spec.serviceAccountName ?? spec.serviceAccount ?? 'default';
  const own = listAt(spec, 'tolerations');
  const added = TOLERATED.filter((key) => !own.some((toleration) => toleration.key === key));
  const toleration = { operator: 'Exists', effect: 'NoExecute', tolerationSeconds: 300 };
  return {
    priority: 0,
    preemptionPolicy: 'PreemptLowerPriority',
    ...spec,
    serviceAccountName: account,
    serviceAccount: account,
    tolerations: [...own, ...added.map((key) => ({ key, ...toleration }))],
  };
}

function qosClass(spec: Json): string {
  const containers = listAt(spec, 'containers');
  const limits = containers.map((container) => objectAt(container, 'resources', 'limits'));
  const requests = containers.map((container) => objectAt(container, 'resources', 'requests'));
  const isGiven = (item: Json): boolean => Object.keys(item).length > 0;
  if (![...limits, ...requests].some(isGiven)) return 'BestEffort';
  const isGuaranteed = limits.every((limit, index) =>
    ['cpu', 'memory'].every(
      (name) =>
        limit[name] !== undefined && (requests[index]?.[name] ?? limit[name]) === limit[name],
    ),
  );
  return isGuaranteed ? 'Guaranteed' : 'Burstable';
}

/** The spec fields that keep their stored value if an update omits them. The key is the resource. */
const KEPT_SPEC_FIELDS: Readonly<Record<string, readonly string[]>> = {
  services: ['clusterIP', 'clusterIPs', 'ipFamilies', 'ipFamilyPolicy'],
  pods: [
    'serviceAccountName',
    'serviceAccount',
    'tolerations',
    'priority',
    'preemptionPolicy',
    'nodeName',
  ],
};

/** Fills in the `KEPT_SPEC_FIELDS` that an update has omitted. The values come from the stored object. */
export function withKeptFields(
  next: KubeObject,
  previous: KubeObject,
  storage: string,
): KubeObject {
  const kept = KEPT_SPEC_FIELDS[storage];
  if (!kept) return next;
  const spec: Record<string, unknown> = { ...objectAt(next, 'spec') };
  const old = objectAt(previous, 'spec');
  for (const key of kept) if (old[key] !== undefined) spec[key] ??= old[key];
  return { ...next, spec };
}
