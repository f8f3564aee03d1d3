import {
  isJsonObject,
  isSameJson,
  objectAt,
  type Json,
  type KubeObject,
  type ManagedFieldsEntry,
} from './object.ts';
import { groupVersion, inVersion, type Resource } from './resources.ts';
import { resolved, type Schema } from './schema.ts';

/** The field manager and the target subresource of a write. */
interface Writer {
  readonly manager: string;
  readonly subresource: string | undefined;
}

/**
 * Returns the `managedFields` after an update. The writer becomes the only owner of each changed field.
 *
 * @param now - the formatted timestamp for the entry
 */
export function managedAfterUpdate(
  previous: KubeObject,
  next: KubeObject,
  resource: Resource,
  writer: Writer,
  now: string,
): readonly ManagedFieldsEntry[] {
  const by = { ...writer, operation: 'Update', apiVersion: groupVersion(resource) } as const;
  const entries = next.metadata.managedFields ?? [];
  const before = leaves(inVersion(previous, resource), resource);
  const after = leaves(inVersion(next, resource), resource);
  const changed = [...after].filter(
    ([path, value]) => !before.has(path) || !isSameJson(before.get(path), value),
  );
  const taken = changed.map(([path]) => path);
  const removed = [...before.keys()].filter((path) => !after.has(path));
  if (taken.length === 0 && removed.length === 0) return entries;

  const result: ManagedFieldsEntry[] = [];
  const own: FieldSet = new Set(taken);
  for (const entry of entries) {
    const fields = readSet(entry.fieldsV1 ?? {});
    const isOwn = isOf(entry, by);
    const count = fields.size;
    for (const path of isOwn ? removed : [...removed, ...taken]) fields.delete(path);
    if (isOwn) for (const path of fields) own.add(path);
    // The writer's old entry is replaced by the new one below.
    if (isOwn && taken.length > 0) continue;
    if (fields.size === count) result.push(entry);
    else if (fields.size > 0) result.push({ ...entry, fieldsV1: writeSet(fields) });
  }
  if (taken.length > 0) result.push(entryOf(by, own, now));
  return result.sort(compareEntries);
}

interface Manager extends Writer {
  readonly operation: 'Update' | 'Apply';
  readonly apiVersion: string;
}

function isOf(entry: ManagedFieldsEntry, by: Manager): boolean {
  return (
    entry.manager === by.manager &&
    entry.operation === by.operation &&
    (by.operation === 'Apply' || entry.apiVersion === by.apiVersion) &&
    entry.subresource === by.subresource
  );
}

/** Sorts entries in the same order as kube-apiserver. */
function compareEntries(a: ManagedFieldsEntry, b: ManagedFieldsEntry): number {
  const keys = ['operation', 'time', 'manager', 'apiVersion', 'subresource'] as const;
  for (const key of keys) {
    const [left = '', right = ''] = [a[key], b[key]];
    if (left !== right) return left < right ? -1 : 1;
  }
  return 0;
}

function entryOf(by: Manager, fields: FieldSet, time: string | undefined): ManagedFieldsEntry {
  const { manager, operation, apiVersion, subresource } = by;
  return {
    manager,
    operation,
    apiVersion,
    ...(time === undefined ? {} : { time }),
    fieldsType: 'FieldsV1',
    fieldsV1: writeSet(fields),
    ...(subresource === undefined ? {} : { subresource }),
  };
}

/**
 * A server-side apply conflict: another manager owns the field, and the applied value differs from the stored value.
 */
export interface FieldConflict {
  readonly path: string;
  readonly owner: ManagedFieldsEntry;
}

interface Applied {
  /** Returns the new `managedFields`. If the apply changes nothing, the manager's entry keeps its old timestamp. */
  readonly entries: (isChanged: boolean) => readonly ManagedFieldsEntry[];
  readonly conflicts: readonly FieldConflict[];
  /**
   * The fields to remove from the object. This manager applied them earlier but omits them now, and no other manager
   * owns them.
   */
  readonly abandoned: readonly string[];
}

/**
 * Computes the field ownership and conflicts for a server-side apply of `config` to `live`. The manager owns exactly
 * the fields in `config`. If another manager has set the same value for a field, both managers own that field.
 */
export function managedAfterApply(
  live: KubeObject,
  config: Json,
  resource: Resource,
  writer: Writer,
  now: string,
): Applied {
  const by = { ...writer, operation: 'Apply', apiVersion: groupVersion(resource) } as const;
  const current = leaves(live, resource);
  const values = leaves(config, resource);
  const applied: FieldSet = new Set();
  for (const [path, value] of values) if (value !== NODE || isItem(path)) applied.add(path);
  // If the client applies an empty struct, such as `spec: {}`, the manager owns the struct itself.
  for (const [key, value] of Object.entries(config)) {
    if (key !== 'metadata' && isJsonObject(value) && Object.keys(value).length === 0) {
      applied.add(`f:${key}`);
    }
  }
  const changed = [...applied].filter(
    (path) => current.has(path) && !isSameJson(current.get(path), values.get(path)),
  );
  const others: ManagedFieldsEntry[] = [];
  const conflicts: FieldConflict[] = [];
  const shared: FieldSet = new Set();
  let own: ManagedFieldsEntry | undefined;
  for (const entry of live.metadata.managedFields ?? []) {
    if (isOf(entry, by)) {
      own = entry;
      continue;
    }
    const fields = readSet(entry.fieldsV1 ?? {});
    const lost = changed.filter((path) => fields.delete(path));
    conflicts.push(...lost.map((path) => ({ path, owner: entry })));
    for (const path of fields) shared.add(path);
    if (lost.length === 0) others.push(entry);
    else if (fields.size > 0) others.push({ ...entry, fieldsV1: writeSet(fields) });
  }
  const before = readSet(own?.fieldsV1 ?? {});
  const abandoned = [...before].filter((path) => !applied.has(path) && !isOwned(path, shared));
  const isSame = before.size === applied.size && [...before].every((path) => applied.has(path));
  const entries = (isChanged: boolean): ManagedFieldsEntry[] => {
    const entry = isSame && own ? own : entryOf(by, applied, isChanged ? now : own?.time);
    return [...others, ...(applied.size === 0 ? [] : [entry])].sort(compareEntries);
  };
  return { entries, conflicts, abandoned };
}

/**
 * Whether the path refers to a list item. In `managedFields`, the item itself and the item's fields can have different
 * owners.
 */
function isItem(path: string): boolean {
  return /^[kv]:/.test(path.slice(path.lastIndexOf(SEPARATOR) + 1));
}

/** Whether the field or any nested field has an owner. */
function isOwned(path: string, fields: FieldSet): boolean {
  return [...fields].some((other) => other === path || other.startsWith(`${path}${SEPARATOR}`));
}

/** Metadata fields that the server sets. They have no manager. */
const SYSTEM_METADATA = new Set([
  'name',
  'namespace',
  'uid',
  'resourceVersion',
  'generation',
  'creationTimestamp',
  'deletionTimestamp',
  'deletionGracePeriodSeconds',
  'selfLink',
  'managedFields',
]);

/** A set of field paths. Each path is a sequence of `fieldsV1` keys, joined by newlines. */
type FieldSet = Set<string>;

export const SEPARATOR = '\n';

/**
 * The placeholder value for a field that contains other fields. Such a field is a map, a list with keyed items, or an
 * item of such a list.
 */
const NODE = Symbol('node');

/** Returns the path and value of each field that a field manager can own. */
function leaves(object: Json, { definition }: Resource): Map<string, unknown> {
  const { apiVersion: _, kind: _kind, metadata, ...fields } = object;
  const ownable = Object.entries(objectAt(metadata)).filter(([key]) => !SYSTEM_METADATA.has(key));
  const found = new Map<string, unknown>();
  const { properties = {} } = resolved({ ref: definition });
  const all: Json = { metadata: Object.fromEntries(ownable), ...fields };
  for (const [key, value] of Object.entries(all)) {
    const schema = properties[key];
    if (schema && value !== undefined) collect(value, schema, `f:${key}`, found);
  }
  return found;
}

function collect(value: unknown, schema: Schema, path: string, into: Map<string, unknown>): void {
  const { properties, additionalProperties, items, ...type } = resolved(schema);
  const below = (key: string): string => `${path}${SEPARATOR}${key}`;
  if (Array.isArray(value)) {
    const listType = schema['list-type'] ?? type['list-type'];
    const keys = schema['list-map-keys'] ?? type['list-map-keys'] ?? [];
    into.set(path, listType === 'set' || listType === 'map' ? NODE : value);
    for (const item of value as Json[]) {
      if (listType === 'set') into.set(below(`v:${JSON.stringify(item)}`), item);
      if (listType !== 'map') continue;
      const at = below(`k:${itemKey(item, keys)}`);
      into.set(at, NODE);
      collect(item, items ?? {}, at, into);
    }
    return;
  }
  const isAtomic = (schema['map-type'] ?? type['map-type']) === 'atomic';
  if (!isJsonObject(value) || isAtomic || !(properties ?? additionalProperties)) {
    into.set(path, value);
    return;
  }
  const entries = Object.entries(value);
  // An empty nested struct counts as a field. An empty top-level `spec` or `status` does not, because those always
  // exist.
  if (properties && entries.length === 0 && path.includes(SEPARATOR)) into.set(path, value);
  if (!properties && entries.length > 0) into.set(path, NODE);
  for (const [key, inner] of entries) {
    const innerSchema = properties ? properties[key] : additionalProperties;
    if (innerSchema) collect(inner, innerSchema, below(`f:${key}`), into);
  }
}

export function itemKey(item: Json, keys: readonly string[]): string {
  const sorted = [...keys].sort().filter((key) => item[key] !== undefined);
  return JSON.stringify(Object.fromEntries(sorted.map((key) => [key, item[key]])));
}

function readSet(fields: Json, path = '', into: FieldSet = new Set()): FieldSet {
  const entries = Object.entries(fields);
  if (path !== '' && (entries.length === 0 || '.' in fields)) into.add(path);
  for (const [key, inner] of entries) {
    if (key === '.') continue;
    readSet(inner as Json, path === '' ? key : `${path}${SEPARATOR}${key}`, into);
  }
  return into;
}

function writeSet(fields: FieldSet): Record<string, unknown> {
  type Tree = { [key: string]: Tree };
  const root: Tree = {};
  for (const path of [...fields].sort()) {
    let node = root;
    const above: string[] = [];
    for (const key of path.split(SEPARATOR)) {
      // In `fieldsV1`, the key `.` means that the manager owns the parent field itself, not only the child fields.
      if (fields.has(above.join(SEPARATOR))) node['.'] ??= {};
      node = node[key] ??= {};
      above.push(key);
    }
  }
  return root;
}
