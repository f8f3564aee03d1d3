import { objectAt, textAt, type KubeObject } from './object.ts';

/** A kind of object in one API version. */
export interface Resource {
  readonly group: string;
  readonly version: string;
  readonly kind: string;
  readonly plural: string;
  readonly singular: string;
  readonly shortNames: readonly string[];
  readonly categories: readonly string[];
  readonly namespaced: boolean;
  /** The name of the resource's OpenAPI schema. */
  readonly definition: string;
  /** The name of the store collection that holds the objects. The two API versions of Events share one collection. */
  readonly storage: string;
  /** Whether PUT creates a missing object. */
  readonly createsOnUpdate: boolean;
  /** Whether PUT works without a resourceVersion. */
  readonly updatesUnconditionally: boolean;
  /** Whether DELETE returns the object instead of a Status. */
  readonly returnsDeleted: boolean;
  readonly deletesCollection: boolean;
  readonly subresources: readonly string[];
  /** Fields that field selectors can use. */
  readonly fields: Readonly<Record<string, (object: KubeObject) => string>>;
}

/** Returns the apiVersion, such as `v1` or `coordination.k8s.io/v1`. */
export function groupVersion({ group, version }: { group: string; version: string }): string {
  return group === '' ? version : `${group}/${version}`;
}

const field =
  (...path: readonly string[]) =>
  (object: KubeObject): string =>
    textAt(object, ...path);

const name = field('metadata', 'name');
const COMMON = { 'metadata.name': name, 'metadata.namespace': field('metadata', 'namespace') };

function resource(kind: string, more: Partial<Resource>): Resource {
  const singular = kind.toLowerCase();
  const plural = `${singular}s`;
  const { group = '' } = more;
  return {
    group,
    version: 'v1',
    kind,
    plural,
    singular,
    storage: plural,
    shortNames: [],
    categories: [],
    namespaced: true,
    definition: `io.k8s.api.${group.split('.')[0] || 'core'}.v1.${kind}`,
    createsOnUpdate: false,
    updatesUnconditionally: true,
    returnsDeleted: false,
    deletesCollection: true,
    subresources: [],
    fields: COMMON,
    ...more,
  };
}

const INVOLVED = ['kind', 'namespace', 'name', 'uid', 'apiVersion', 'resourceVersion', 'fieldPath'];

/**
 * Returns the fields that field selectors can use for Events.
 *
 * @param involved - the name of the Event's object reference field, which differs between the two API versions
 */
function eventFields(involved: 'involvedObject' | 'regarding'): Resource['fields'] {
  const fields = INVOLVED.map((key) => [`${involved}.${key}`, field('involvedObject', key)]);
  const reporting = field('reportingComponent');
  const source = (event: KubeObject): string =>
    textAt(event, 'source', 'component') || reporting(event);
  return {
    ...(Object.fromEntries(fields) as Resource['fields']),
    ...(involved === 'regarding'
      ? { reportingController: reporting }
      : { reportingComponent: reporting, source }),
    reason: field('reason'),
    type: field('type'),
    ...COMMON,
  };
}

/** All resources of the server. */
export const RESOURCES: readonly Resource[] = [
  resource('ConfigMap', { shortNames: ['cm'] }),
  resource('Event', {
    shortNames: ['ev'],
    createsOnUpdate: true,
    fields: eventFields('involvedObject'),
  }),
  resource('Namespace', {
    shortNames: ['ns'],
    namespaced: false,
    returnsDeleted: true,
    deletesCollection: false,
    subresources: ['finalize', 'status'],
    fields: { 'metadata.name': name, 'status.phase': field('status', 'phase'), name },
  }),
  resource('Pod', {
    shortNames: ['po'],
    categories: ['all'],
    returnsDeleted: true,
    subresources: ['status'],
    fields: {
      ...COMMON,
      'spec.nodeName': field('spec', 'nodeName'),
      'spec.restartPolicy': field('spec', 'restartPolicy'),
      'spec.schedulerName': field('spec', 'schedulerName'),
      'spec.serviceAccountName': field('spec', 'serviceAccountName'),
      'spec.hostNetwork': (pod) => String(objectAt(pod, 'spec').hostNetwork === true),
      'status.phase': field('status', 'phase'),
      'status.podIP': field('status', 'podIP'),
      'status.nominatedNodeName': field('status', 'nominatedNodeName'),
    },
  }),
  resource('ServiceAccount', { shortNames: ['sa'], returnsDeleted: true, subresources: ['token'] }),
  resource('Service', {
    shortNames: ['svc'],
    categories: ['all'],
    createsOnUpdate: true,
    returnsDeleted: true,
    subresources: ['status'],
    fields: {
      ...COMMON,
      'spec.clusterIP': field('spec', 'clusterIP'),
      'spec.type': field('spec', 'type'),
    },
  }),
  resource('Lease', {
    group: 'coordination.k8s.io',
    createsOnUpdate: true,
    updatesUnconditionally: false,
  }),
  resource('Event', {
    group: 'events.k8s.io',
    shortNames: ['ev'],
    createsOnUpdate: true,
    fields: eventFields('regarding'),
  }),
];

export function findResource(group: string, version: string, plural: string): Resource | undefined {
  return RESOURCES.find(
    (known) => known.group === group && known.version === version && known.plural === plural,
  );
}

/** Returns the resource definition in the storage version, for the name of a store collection. */
export function storageResource(storage: string): Resource {
  const found = RESOURCES.find((known) => known.storage === storage);
  if (!found) throw new Error(`no resource is stored as ${storage}`);
  return found;
}

/** The Event fields whose names differ between core/v1 and events.k8s.io/v1. Events are stored as core/v1. */
const RENAMED: readonly (readonly [core: string, events: string])[] = [
  ['involvedObject', 'regarding'],
  ['message', 'note'],
  ['reportingComponent', 'reportingController'],
  ['source', 'deprecatedSource'],
  ['firstTimestamp', 'deprecatedFirstTimestamp'],
  ['lastTimestamp', 'deprecatedLastTimestamp'],
  ['count', 'deprecatedCount'],
];

const TO_CORE = new Map(RENAMED.map(([core, events]) => [events, core]));
const TO_EVENTS = new Map(RENAMED);

/** Fields of Events that Go writes even if they are empty. */
const ALWAYS_PRESENT = {
  involvedObject: {},
  source: {},
  firstTimestamp: null,
  lastTimestamp: null,
  eventTime: null,
};
const ALWAYS_IN_CORE = { ...ALWAYS_PRESENT, reportingComponent: '', reportingInstance: '' };

/** Converts an object to its storage version. This changes only Events. */
export function toStored(object: KubeObject, { group }: Resource): KubeObject {
  if (group !== 'events.k8s.io') return object;
  return { ...renamed(object, TO_CORE), kind: 'Event', apiVersion: 'v1' };
}

/**
 * Renames the fields of a stored Event for the requested API version. Unlike {@link toVersion}, this function adds no
 * empty fields.
 */
export function inVersion(object: KubeObject, { group }: Resource): KubeObject {
  return group === 'events.k8s.io' ? renamed(object, TO_EVENTS) : object;
}

/** Converts a stored object to this resource's version. */
export function toVersion(object: KubeObject, { storage, group }: Resource): KubeObject {
  if (storage !== 'events') return object;
  const always = Object.entries(group === '' ? ALWAYS_IN_CORE : ALWAYS_PRESENT);
  const missing: object = Object.fromEntries(always.filter(([key]) => object[key] === undefined));
  const full = { ...object, ...missing };
  if (group === '') return full;
  return { ...renamed(full, TO_EVENTS), kind: 'Event', apiVersion: 'events.k8s.io/v1' };
}

function renamed(object: KubeObject, names: ReadonlyMap<string, string>): KubeObject {
  const entries = Object.entries(object).map(([key, value]) => [names.get(key) ?? key, value]);
  return Object.fromEntries(entries) as KubeObject;
}
