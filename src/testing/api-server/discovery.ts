import type { ParsedRequest, Result } from './api-request.ts';
import { groupVersion, RESOURCES, type Resource } from './resources.ts';
import { resolved, type Schema } from './schema.ts';
import { methodNotAllowed } from './api-status.ts';

interface GroupVersion {
  readonly group: string;
  readonly version: string;
}

/** Kinds that only support POST, by API group. */
const REVIEWS: Readonly<Record<string, readonly string[]>> = {
  'authentication.k8s.io': ['SelfSubjectReview'],
  'authorization.k8s.io': ['SelfSubjectAccessReview', 'SelfSubjectRulesReview'],
};

const VERBS = ['create', 'delete', 'get', 'list', 'patch', 'update', 'watch'];
const ALL_VERBS = [...VERBS, 'deletecollection'].sort();

/** A resource or subresource in discovery. */
interface Discovered {
  readonly name: string;
  readonly singularName: string;
  readonly namespaced: boolean;
  readonly kind: string;
  readonly verbs: readonly string[];
  readonly shortNames?: readonly string[];
  readonly categories?: readonly string[];
  readonly group?: string;
  readonly version?: string;
}

const VERSION = {
  major: '1',
  minor: '37',
  emulationMajor: '1',
  emulationMinor: '37',
  minCompatibilityMajor: '1',
  minCompatibilityMinor: '36',
  gitVersion: 'v1.37.0-leasehold',
  gitCommit: '',
  gitTreeState: '',
  buildDate: '1970-01-01T00:00:00Z',
  goVersion: '',
  compiler: '',
  platform: '',
};

/** Handles requests for health, version, discovery and schemas. */
export function discover(call: ParsedRequest): Result | undefined {
  const path = call.path.length > 1 ? call.path.replace(/\/$/, '') : call.path;
  if (/^\/(healthz|readyz|livez)(\/ping)?$/.test(path)) return { status: 200, body: 'ok' };
  if (path === '/version' && call.method !== 'GET') throw methodNotAllowed();
  if (call.method !== 'GET') return undefined;
  if (path.startsWith(OPENAPI)) return openApi(path.slice(OPENAPI.length + 1));
  if (path === '/version') return { status: 200, body: VERSION };
  const isAggregated = /v=v2;as=APIGroupDiscoveryList/.test(call.headers.accept ?? '');
  if (path === '/api') {
    return isAggregated ? aggregated([{ group: '', version: 'v1' }]) : { status: 200, body: API };
  }
  if (path === '/apis') {
    return isAggregated ? aggregated(groups()) : { status: 200, body: groupList() };
  }
  const [, root, first = '', second, ...more] = path.split('/');
  if (more.length > 0) return undefined;
  if (root === 'api' && first === 'v1' && second === undefined) {
    return { status: 200, body: resourceList({ group: '', version: 'v1' }) };
  }
  const group = root === 'apis' ? groups().find((known) => known.group === first) : undefined;
  if (!group) return undefined;
  if (second === undefined) {
    return { status: 200, body: { kind: 'APIGroup', apiVersion: 'v1', ...groupOf(group) } };
  }
  return second === group.version ? { status: 200, body: resourceList(group) } : undefined;
}

const API = {
  kind: 'APIVersions',
  versions: ['v1'],
  serverAddressByClientCIDRs: [{ clientCIDR: '0.0.0.0/0', serverAddress: '' }],
};

/** All API groups except the core group. */
function groups(): GroupVersion[] {
  const names = [...RESOURCES.map(({ group }) => group), ...Object.keys(REVIEWS)];
  return [...new Set(names)]
    .filter((group) => group !== '')
    .map((group) => ({ group, version: 'v1' }));
}

function groupOf({ group, version }: GroupVersion): object {
  const entry = { groupVersion: `${group}/${version}`, version };
  return { name: group, versions: [entry], preferredVersion: entry };
}

function groupList(): object {
  return { kind: 'APIGroupList', apiVersion: 'v1', groups: groups().map(groupOf) };
}

function resourceList(of: GroupVersion): object {
  return {
    kind: 'APIResourceList',
    // kube-apiserver omits `apiVersion` from the resource list of the core group.
    ...(of.group === '' ? {} : { apiVersion: 'v1' }),
    groupVersion: groupVersion(of),
    resources: discovered(of),
  };
}

function discovered({ group }: GroupVersion): Discovered[] {
  const stored = RESOURCES.filter((resource) => resource.group === group).flatMap((resource) => [
    main(resource),
    ...resource.subresources.map((name) => subresource(resource, name)),
  ]);
  const reviews = (REVIEWS[group] ?? []).map((kind) => {
    const singularName = kind.toLowerCase();
    return { name: `${singularName}s`, singularName, namespaced: false, kind, verbs: ['create'] };
  });
  return [...stored, ...reviews];
}

function main(resource: Resource): Discovered {
  const { plural, singular, namespaced, kind, shortNames, categories } = resource;
  return {
    name: plural,
    singularName: singular,
    namespaced,
    kind,
    verbs: resource.deletesCollection ? ALL_VERBS : VERBS,
    ...(shortNames.length === 0 ? {} : { shortNames }),
    ...(categories.length === 0 ? {} : { categories }),
  };
}

function subresource({ plural, namespaced, kind }: Resource, name: string): Discovered {
  const base = { name: `${plural}/${name}`, singularName: '', namespaced };
  if (name === 'token') {
    const of = { group: 'authentication.k8s.io', version: 'v1' };
    return { ...base, kind: 'TokenRequest', verbs: ['create'], ...of };
  }
  return { ...base, kind, verbs: name === 'finalize' ? ['update'] : ['get', 'patch', 'update'] };
}

const AGGREGATED_TYPE = 'application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList';

/** Returns aggregated discovery, which lists all groups and their resources in one response. */
function aggregated(of: readonly GroupVersion[]): Result {
  const body = {
    kind: 'APIGroupDiscoveryList',
    apiVersion: 'apidiscovery.k8s.io/v2',
    metadata: {},
    items: of.map((entry) => ({
      metadata: { ...(entry.group === '' ? {} : { name: entry.group }), creationTimestamp: null },
      versions: [
        { version: entry.version, resources: aggregatedResources(entry), freshness: 'Current' },
      ],
    })),
  };
  return { status: 200, body, type: AGGREGATED_TYPE };
}

function aggregatedResources(of: GroupVersion): object[] {
  const all = discovered(of);
  return all
    .filter(({ name }) => !name.includes('/'))
    .map((resource) => {
      const subresources = all.filter(({ name }) => name.startsWith(`${resource.name}/`));
      return {
        resource: resource.name,
        responseKind: { ...of, kind: resource.kind },
        scope: resource.namespaced ? 'Namespaced' : 'Cluster',
        singularResource: resource.singularName,
        verbs: resource.verbs,
        ...(resource.shortNames ? { shortNames: resource.shortNames } : {}),
        ...(resource.categories ? { categories: resource.categories } : {}),
        ...(subresources.length === 0
          ? {}
          : {
              subresources: subresources.map(({ name, kind, verbs, group, version }) => ({
                subresource: name.slice(name.indexOf('/') + 1),
                responseKind: { group: group ?? of.group, version: version ?? of.version, kind },
                verbs,
              })),
            }),
      };
    });
}

const OPENAPI = '/openapi/v3';

/** The parts of OpenAPI v3 that kubectl needs: schemas, and the parameters of writes. */
function openApi(path: string): Result | undefined {
  if (path === '') return { status: 200, body: { paths: index() } };
  const resources = RESOURCES.filter((resource) => documentPath(resource) === path);
  return resources.length === 0 ? undefined : { status: 200, body: document(resources) };
}

function documentPath(resource: Resource): string {
  return `${resource.group === '' ? 'api' : 'apis'}/${groupVersion(resource)}`;
}

function index(): object {
  const paths = [...new Set(RESOURCES.map(documentPath))];
  return Object.fromEntries(
    paths.map((path) => [path, { serverRelativeURL: `${OPENAPI}/${path}?hash=leasehold` }]),
  );
}

const WRITE_PARAMETERS = ['dryRun', 'fieldManager', 'fieldValidation'].map((name) => ({
  name,
  in: 'query',
  schema: { type: 'string', uniqueItems: true },
}));

function document(resources: readonly Resource[]): object {
  const paths: Record<string, object> = {};
  const schemas: Record<string, object> = {};
  for (const resource of resources) {
    const root = `/${documentPath(resource)}${resource.namespaced ? '/namespaces/{namespace}' : ''}`;
    paths[`${root}/${resource.plural}`] = {
      get: operation(resource, 'list', []),
      post: operation(resource, 'post', WRITE_PARAMETERS),
    };
    paths[`${root}/${resource.plural}/{name}`] = {
      get: operation(resource, 'get', []),
      put: operation(resource, 'put', WRITE_PARAMETERS),
      patch: operation(resource, 'patch', WRITE_PARAMETERS),
      delete: operation(resource, 'delete', []),
    };
    collect(resource.definition, schemas);
    const { group, version, kind } = resource;
    schemas[resource.definition] = {
      ...schemas[resource.definition],
      'x-kubernetes-group-version-kind': [{ group, version, kind }],
    };
  }
  return {
    openapi: '3.0.0',
    info: { title: 'Kubernetes', version: 'unversioned' },
    paths,
    components: { schemas },
  };
}

function operation(resource: Resource, action: string, parameters: readonly object[]): object {
  const { group, version, kind, definition } = resource;
  const content = { 'application/json': { schema: { $ref: reference(definition) } } };
  return {
    ...(parameters.length === 0 ? {} : { parameters }),
    responses: { 200: { description: 'OK', content } },
    'x-kubernetes-action': action,
    'x-kubernetes-group-version-kind': { group, version, kind },
  };
}

function reference(definition: string): string {
  return `#/components/schemas/${definition}`;
}

/** Adds a schema to `into`, together with all referenced schemas. */
function collect(definition: string, into: Record<string, object>): void {
  if (definition in into) return;
  into[definition] = {};
  into[definition] = written(resolved({ ref: definition }), into);
}

const EXTENSIONS = [
  'list-type',
  'list-map-keys',
  'map-type',
  'patch-merge-key',
  'patch-strategy',
] as const;

function written(schema: Schema, into: Record<string, object>): object {
  const { type, ref, properties, items, additionalProperties, format, required } = schema;
  const result: Record<string, unknown> = {};
  if (ref !== undefined) {
    collect(ref, into);
    result.allOf = [{ $ref: reference(ref) }];
  } else if (type === 'int-or-string' || type === 'any') {
    result.oneOf = [{ type: 'string' }, { type: type === 'any' ? 'number' : 'integer' }];
  } else if (type !== undefined) {
    result.type = type;
  }
  if (format !== undefined) result.format = format;
  if (required) result.required = required;
  if (items) result.items = written(items, into);
  if (additionalProperties) result.additionalProperties = written(additionalProperties, into);
  if (properties) {
    const entries = Object.entries(properties).map(([key, value]) => [key, written(value, into)]);
    result.properties = Object.fromEntries(entries) as object;
  }
  if ('default' in schema) result.default = schema.default;
  for (const name of EXTENSIONS) {
    if (schema[name] !== undefined) result[`x-kubernetes-${name}`] = schema[name];
  }
  return result;
}
