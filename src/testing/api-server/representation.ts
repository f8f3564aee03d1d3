import type { KubeObject } from './object.ts';
import { groupVersion, toVersion, type Resource } from './resources.ts';
import { badRequest, StatusError } from './api-status.ts';
import { tableOf } from './tables.ts';

/** The requested format of objects: complete, metadata only, or table rows. */
type Form = 'object' | 'metadata' | 'metadata-list' | 'table';

/** Which part of the object a table row includes. */
type RowObject = 'Metadata' | 'Object' | 'None';

/** The format of the objects in the response. */
export interface Representation {
  readonly resource: Resource;
  readonly form: Form;
  readonly rowObject: RowObject;
}

const META = 'meta.k8s.io';
const JSON_TYPES = new Set(['application/json', '*/*', '']);
/** The media types listed in kube-apiserver's error messages. This server responds only in JSON. */
const TYPES = 'application/json, application/yaml, application/vnd.kubernetes.protobuf';

/**
 * Returns the first response format in an `Accept` header that this server supports.
 *
 * @throws StatusError 406 if none is supported
 */
export function negotiate(accept: string | undefined): Form {
  const ranges = (accept ?? '').split(',').map((range) => range.trim());
  let isJson = false;
  for (const range of ranges) {
    const [type = '', ...parameters] = range.split(';').map((part) => part.trim());
    if (!JSON_TYPES.has(type)) continue;
    isJson = true;
    const wanted = Object.fromEntries(parameters.map((part) => part.split('=', 2))) as Record<
      string,
      string | undefined
    >;
    if (wanted.as === undefined) return 'object';
    if (wanted.g !== META || (wanted.v !== 'v1' && wanted.v !== 'v1beta1')) continue;
    if (wanted.as === 'Table') return 'table';
    if (wanted.as === 'PartialObjectMetadata') return 'metadata';
    if (wanted.as === 'PartialObjectMetadataList') return 'metadata-list';
  }
  if (isJson) throw notAcceptable(`only the following media types are accepted: ${TYPES}`);
  const message = `406: Not Acceptable\n\nAvailable representations: ${TYPES}`;
  throw new StatusError(406, 'NotAcceptable', message, {});
}

function notAcceptable(message: string): StatusError {
  return new StatusError(406, 'NotAcceptable', message);
}

/** The Go type of an object or list, as in the API server's messages. */
function goType({ group, kind }: Resource, suffix = ''): string {
  return `*${group === '' ? 'core' : (group.split('.', 1)[0] ?? '')}.${kind}${suffix}`;
}

/**
 * Parses the query parameter `includeObject`.
 *
 * @throws StatusError 400 if the value is invalid
 */
export function rowObject(query: URLSearchParams, form: Form): RowObject {
  const include = query.get('includeObject') ?? '';
  if (include === 'Object' || include === 'None') return include;
  if (include === '' || include === 'Metadata' || form !== 'table') return 'Metadata';
  throw badRequest(
    `Unable to convert to Table as requested: includeObject: Invalid value: ${JSON.stringify(include)}: must be 'Metadata', 'Object', 'None', or empty`,
  );
}

/** @param now - milliseconds since the epoch, for ages in tables */
export function represent(object: KubeObject, as: Representation, now: number): object {
  switch (as.form) {
    case 'object':
      return toVersion(object, as.resource);
    case 'metadata':
      return metadataOnly(object);
    case 'metadata-list':
      throw notAcceptable(
        `you requested PartialObjectMetadataList, but the requested object is not a list (${goType(as.resource)})`,
      );
    case 'table':
      return table([object], as, object.metadata.resourceVersion, now);
  }
}

/** Formats the object of a watch event. For tables, only the first event includes the column definitions. */
export function representChange(
  object: KubeObject,
  as: Representation,
  isFirst: boolean,
  now: number,
): object {
  const shown = represent(object, as, now);
  return as.form === 'table' && !isFirst ? { ...shown, columnDefinitions: null } : shown;
}

export interface ListPage {
  readonly objects: readonly KubeObject[];
  readonly resourceVersion: string;
  readonly continueFrom?: string | undefined;
  readonly remaining?: number | undefined;
}

export function representList(part: ListPage, as: Representation, now: number): object {
  const metadata = {
    resourceVersion: part.resourceVersion,
    ...(part.continueFrom === undefined ? {} : { continue: part.continueFrom }),
    ...(part.remaining === undefined ? {} : { remainingItemCount: part.remaining }),
  };
  const { resource } = as;
  switch (as.form) {
    case 'object':
      return {
        kind: `${resource.kind}List`,
        apiVersion: groupVersion(resource),
        metadata,
        items: part.objects.map((object) => {
          const { kind: _, apiVersion: __, ...item } = toVersion(object, resource);
          return item;
        }),
      };
    case 'metadata':
      throw notAcceptable(
        `you requested PartialObjectMetadata, but the requested object is a list (${goType(resource, 'List')})`,
      );
    case 'metadata-list':
      return {
        kind: 'PartialObjectMetadataList',
        apiVersion: `${META}/v1`,
        metadata,
        items: part.objects.map(metadataOnly),
      };
    case 'table':
      return { ...table(part.objects, as, part.resourceVersion, now), metadata };
  }
}

function metadataOnly({ metadata }: KubeObject): object {
  return { kind: 'PartialObjectMetadata', apiVersion: `${META}/v1`, metadata };
}

function table(
  objects: readonly KubeObject[],
  { resource, rowObject: include }: Representation,
  resourceVersion: string | undefined,
  now: number,
): object {
  const { columns, cells } = tableOf(objects, resource.storage, now);
  const shown = { None: () => null, Metadata: metadataOnly, Object: toVersion }[include];
  return {
    kind: 'Table',
    apiVersion: `${META}/v1`,
    metadata: { resourceVersion },
    columnDefinitions: columns,
    rows: objects.map((object, row) => ({ cells: cells[row], object: shown(object, resource) })),
  };
}
