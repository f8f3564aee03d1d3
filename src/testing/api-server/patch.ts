import { isError, unlessThrown } from '../../util/errors.ts';
import {
  checkSize,
  duplicateKeys,
  jsonProblem,
  notRegistered,
  typed,
  type DecodedBody,
} from './body.ts';
import { withNamespace } from './create.ts';
import { decode, type ErrorStyle } from './decode.ts';
import { isJsonObject, isSameJson, type Json } from './object.ts';
import type { WriteOptions } from './options.ts';
import type { Route } from './api-request.ts';
import { groupVersion, toVersion, type Resource } from './resources.ts';
import { badRequest, invalidValue, notFound, StatusError } from './api-status.ts';
import { fieldSchema, type Schema } from './schema.ts';
import type { Context } from './object-store.ts';
import { checkName, routeKey, update } from './update.ts';
import { goJson, JSON_PATCH } from '../../kube/transport/request-body.ts';

const MERGE_PATCH = 'application/merge-patch+json';
const STRATEGIC_PATCH = 'application/strategic-merge-patch+json';

/** Handles a JSON patch, merge patch or strategic merge patch of an existing object. */
export function patch(
  context: Context,
  route: Route,
  body: string,
  contentType: string,
  options: WriteOptions,
): DecodedBody {
  const { resource, name = '' } = route;
  checkSize(body);
  if (![JSON_PATCH, MERGE_PATCH, STRATEGIC_PATCH].includes(contentType)) {
    throw new StatusError(415, 'UnsupportedMediaType', '415: Unsupported Media Type', {});
  }
  const existing = context.store.get(resource.storage, routeKey(route));
  if (!existing) throw notFound(resource, name);
  const value = parse(body, contentType);
  if (contentType === JSON_PATCH) checkTestedStrings(body, value as readonly Operation[]);
  const current = toVersion(existing, resource);
  const result = apply(current, value, contentType, resource);
  const errorStyle = contentType === STRATEGIC_PATCH ? 'converter' : 'json';
  const { object, warnings } = read(result, body, resource, options, errorStyle);
  checkName(object, name);
  withNamespace(object, route.namespace, resource);
  return { object: update(context, route, existing, object, options), warnings };
}

function parse(body: string, contentType: string): unknown {
  if (jsonProblem(body) !== '') throw badRequest('invalid JSON patch');
  const prefix = contentType === STRATEGIC_PATCH ? '' : 'error decoding patch: ';
  const value: unknown = JSON.parse(body);
  if (value === null && contentType === MERGE_PATCH) throw badRequest('Invalid JSON Patch');
  const found = Array.isArray(value) ? 'array' : isJsonObject(value) ? 'object' : typeof value;
  const isList = contentType === JSON_PATCH;
  if (found === (isList ? 'array' : 'object')) return value;
  const type = isList ? '[]handlers.jsonPatchOp' : 'map[string]interface {}';
  throw badRequest(`${prefix}json: cannot unmarshal ${found} into Go value of type ${type}`);
}

/** kube-apiserver compares strings without decoding them, so a `test` fails unless it has the server's own escapes. */
function checkTestedStrings(body: string, operations: readonly Operation[]): void {
  const marked = body.replaceAll(
    /("(?:[^"\\]|\\.)*")(\s*:)?/g,
    (whole, text: string, colon?: string) =>
      colon !== undefined || text === goJson(JSON.parse(text)) ? whole : 'false',
  );
  const asSent = JSON.parse(marked) as readonly Operation[];
  for (const [index, { op, value }] of operations.entries()) {
    if (op === 'test' && !isSameJson(value, asSent[index]?.value)) throw rejected();
  }
}

function apply(current: Json, value: unknown, contentType: string, resource: Resource): unknown {
  if (contentType === MERGE_PATCH) return mergePatch(current, value);
  if (contentType === JSON_PATCH) return jsonPatch(current, value as readonly Operation[]);
  return strategicMerge(current, value as Json, { ref: resource.definition });
}

function read(
  result: unknown,
  body: string,
  resource: Resource,
  { fieldValidation }: WriteOptions,
  errorStyle: ErrorStyle,
): DecodedBody {
  if (!isJsonObject(result)) throw badRequest('the result of the patch is no object');
  /** As in kube-apiserver, the error message includes the whole patched object. */
  const invalidResult = (why: string): StatusError => {
    const text = JSON.stringify({ apiVersion: undefined, kind: undefined, ...result });
    const cause = invalidValue('patch', text, why);
    const message = ` "" is invalid: patch: ${cause.message}`;
    return new StatusError(422, 'Invalid', message, { causes: [cause] });
  };
  const { kind, apiVersion } = result;
  if (kind !== resource.kind || apiVersion !== groupVersion(resource)) {
    throw invalidResult(notRegistered(kind, apiVersion));
  }
  let decoded;
  try {
    decoded = decode(result, resource.definition, duplicateKeys(body), errorStyle);
  } catch (error) {
    throw invalidResult(isError(error) ? error.message : '');
  }
  const { value, problems } = decoded;
  if (fieldValidation === 'Strict' && problems.length > 0) {
    throw invalidResult(`strict decoding error: ${problems.join(', ')}`);
  }
  return {
    object: typed(value, resource),
    warnings: fieldValidation === 'Warn' ? problems : [],
  };
}

/** Applies a JSON merge patch (RFC 7386). */
export function mergePatch(target: unknown, patch: unknown): unknown {
  if (!isJsonObject(patch)) return patch;
  const result: Record<string, unknown> = isJsonObject(target) ? { ...target } : {};
  for (const [key, value] of Object.entries(patch)) {
    if (value === null) Reflect.deleteProperty(result, key);
    else result[key] = mergePatch(result[key], value);
  }
  return result;
}

interface Operation {
  readonly op?: string;
  readonly path?: string;
  readonly from?: string;
  readonly value?: unknown;
}

/**
 * Applies a JSON patch (RFC 6902).
 *
 * @throws StatusError 422 if an operation fails
 */
export function jsonPatch(target: Json, operations: readonly Operation[]): unknown {
  const document = { whole: copyOf(target) };
  for (const operation of operations) applyOperation(document, operation);
  return document.whole;
}

function copyOf(value: unknown): unknown {
  return JSON.parse(JSON.stringify(value));
}

function rejected(): StatusError {
  const message = 'the server rejected our request due to an error in our request';
  return new StatusError(422, 'Invalid', message, {});
}

function applyOperation(document: Json, { op, path, from = '', value }: Operation): void {
  if (path === undefined) throw rejected();
  const read = (at: string): unknown => valueAt(document, keysOf(at));
  switch (op) {
    case 'add':
    case 'replace':
    case 'remove':
      change(document, path, op, value);
      break;
    case 'move': {
      const moved = read(from);
      change(document, from, 'remove');
      change(document, path, 'add', moved);
      break;
    }
    case 'copy':
      change(document, path, 'add', copyOf(read(from)));
      break;
    case 'test':
      if (isSameJson(unlessThrown(() => read(path)) ?? null, value ?? null)) break;
      throw rejected();
    default:
      throw rejected();
  }
}

/**
 * Splits a JSON pointer into keys, and prepends the key `whole`. The patched object is wrapped as `{ whole: object }`,
 * so that a patch can also replace the root.
 */
function keysOf(path: string): string[] {
  const [start, ...keys] = path.split('/');
  if (start !== '') throw rejected();
  return ['whole', ...keys.map((key) => key.replaceAll('~1', '/').replaceAll('~0', '~'))];
}

function valueAt(document: Json, keys: readonly string[]): unknown {
  let found: unknown = document;
  for (const key of keys) {
    if (Array.isArray(found)) found = found[indexIn(found, key, found.length - 1)];
    else found = isJsonObject(found) ? found[key] : undefined;
    if (found === undefined) throw rejected();
  }
  return found;
}

function indexIn(list: readonly unknown[], key: string, maxIndex: number): number {
  const index = /^-?\d+$/.test(key) ? Number(key) : Number.NaN;
  const counted = index < 0 ? index + list.length : index;
  if (!(counted >= 0 && counted <= maxIndex)) throw rejected();
  return counted;
}

/**
 * Applies one JSON patch operation in place. If the target field is missing, `replace` adds the field instead of
 * failing, as in kube-apiserver.
 */
function change(
  document: Json,
  path: string,
  how: 'add' | 'replace' | 'remove',
  value?: unknown,
): void {
  const keys = keysOf(path);
  if (how === 'remove') {
    if (path === '') throw rejected();
    // Throws if the value to remove does not exist.
    valueAt(document, keys);
  }
  const last = keys.pop() ?? '';
  const container = valueAt(document, keys);
  if (Array.isArray(container)) {
    const maxIndex = how === 'add' ? container.length : container.length - 1;
    const index = how === 'add' && last === '-' ? maxIndex : indexIn(container, last, maxIndex);
    container.splice(index, how === 'add' ? 0 : 1, ...(how === 'remove' ? [] : [value]));
  } else if (!isJsonObject(container)) {
    throw rejected();
  } else if (how === 'remove') {
    Reflect.deleteProperty(container, last);
  } else {
    Reflect.set(container, last, value);
  }
}

const ORDER = '$setElementOrder/';
const DELETE_ITEMS = '$deleteFromPrimitiveList/';
const RETAIN_KEYS = '$retainKeys';
const DIRECTIVE = '$patch';

/** Applies a strategic merge patch, which merges lists by the keys in the schema. */
function strategicMerge(target: Json, patch: Json, schema: Schema): Json {
  if (patch[DIRECTIVE] === 'delete') return {};
  const { [DIRECTIVE]: directive, [RETAIN_KEYS]: retained, ...fields } = patch;
  const result: Record<string, unknown> = directive === 'replace' ? {} : { ...target };
  if (Array.isArray(retained)) {
    for (const key of Object.keys(result)) {
      if (!retained.includes(key)) Reflect.deleteProperty(result, key);
    }
  }
  for (const [key, value] of Object.entries(fields)) {
    if (key.startsWith(ORDER)) continue;
    if (key.startsWith(DELETE_ITEMS)) {
      const name = key.slice(DELETE_ITEMS.length);
      const list = result[name];
      if (Array.isArray(list) && Array.isArray(value)) {
        result[name] = list.filter((item) => !value.includes(item));
      }
    } else if (value === null) {
      Reflect.deleteProperty(result, key);
    } else {
      result[key] = merged(result[key], value, fieldSchema(schema, key));
    }
  }
  for (const [key, order] of Object.entries(fields)) {
    if (!key.startsWith(ORDER) || !Array.isArray(order)) continue;
    const name = key.slice(ORDER.length);
    const list = result[name];
    if (Array.isArray(list)) {
      result[name] = inOrder(list, order, fieldSchema(schema, name)['patch-merge-key']);
    }
  }
  return result;
}

function merged(target: unknown, value: unknown, schema: Schema): unknown {
  if (isJsonObject(value)) {
    return strategicMerge(isJsonObject(target) ? target : {}, value, schema);
  }
  if (!Array.isArray(value) || !(schema['patch-strategy'] ?? '').includes('merge')) return value;
  const list: unknown[] = Array.isArray(target) ? target : [];
  const mergeKey = schema['patch-merge-key'];
  if (mergeKey === undefined) {
    return interleaved(
      list.filter((item) => !value.includes(item)),
      value,
      (item) => list.indexOf(item),
    );
  }
  return mergedList(list as Json[], value as Json[], mergeKey, schema.items ?? {});
}

function mergedList(
  list: readonly Json[],
  patches: readonly Json[],
  mergeKey: string,
  schema: Schema,
): Json[] {
  if (patches.some((item) => item[DIRECTIVE] === 'replace' && !(mergeKey in item))) {
    return patches.filter((item) => !(DIRECTIVE in item));
  }
  const result = [...list];
  const patched: Json[] = [];
  for (const patch of patches) {
    const index = result.findIndex((item) => isSameJson(item[mergeKey], patch[mergeKey]));
    const known = result[index];
    if (known) result.splice(index, 1);
    if (patch[DIRECTIVE] !== 'delete') patched.push(strategicMerge(known ?? {}, patch, schema));
  }
  return interleaved(result, patched, (item) =>
    list.findIndex((known) => isSameJson(known[mergeKey], item[mergeKey])),
  );
}

/**
 * Orders a merged list as kube-apiserver does. The items from the patch keep the patch's order. Each remaining item is
 * inserted before the first item that followed it in the stored list. If there is no such item, it goes to the end.
 *
 * @param indexOf - index of the item in the stored list; -1 if the item is new
 */
function interleaved<Item>(
  others: readonly Item[],
  patched: readonly Item[],
  indexOf: (item: Item) => number,
): Item[] {
  const result = [...patched];
  for (const item of [...others].reverse()) {
    const before = result.findIndex((known) => indexOf(known) > indexOf(item));
    result.splice(before === -1 ? result.length : before, 0, item);
  }
  return result;
}

/** Sorts a list by the patch's `$setElementOrder` directive. Items that the directive does not mention come last. */
function inOrder(
  list: readonly unknown[],
  order: readonly unknown[],
  mergeKey: string | undefined,
): unknown[] {
  const identity = (item: unknown): unknown =>
    mergeKey !== undefined && isJsonObject(item) ? item[mergeKey] : item;
  const rank = (item: unknown): number => {
    const found = order.findIndex((wanted) => isSameJson(identity(wanted), identity(item)));
    return found === -1 ? order.length : found;
  };
  return [...list].sort((a, b) => rank(a) - rank(b));
}
