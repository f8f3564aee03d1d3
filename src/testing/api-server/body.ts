import { isError, textOf } from '../../util/errors.ts';
import { decode, joined, type Decoded } from './decode.ts';
import { isJsonObject, printed, type Json, type KubeObject } from './object.ts';
import type { FieldValidation } from './options.ts';
import { groupVersion, RESOURCES, toStored, type Resource } from './resources.ts';
import { badRequest, StatusError } from './api-status.ts';

const MAX_BODY_BYTES = 3 * 1024 * 1024;
const SUMMARY_LENGTH = 30;

/** The object from a request body, converted to its storage version. */
export interface DecodedBody {
  readonly object: KubeObject;
  readonly warnings: readonly string[];
}

/**
 * Reads the object of a POST or PUT.
 *
 * @throws StatusError 400, 413 or 415 with the API server's message
 */
export function readBody(
  text: string,
  contentType: string | undefined,
  resource: Resource,
  validation: FieldValidation,
): DecodedBody {
  const type = contentType?.split(';')[0]?.trim();
  if (type !== undefined && type !== 'application/json' && type !== '*/*') {
    throw new StatusError(
      415,
      'UnsupportedMediaType',
      'the body of the request was in an unknown format - accepted media types include: application/json, application/yaml, application/vnd.kubernetes.protobuf',
    );
  }
  checkSize(text);
  const value = parseObject(text, (why) =>
    badRequest(
      `the object provided is unrecognized (must be of type ${resource.kind}): couldn't get version/kind; json parse error: ${why} (${summary(text)})`,
    ),
  );
  checkKind(value, resource);
  let decoded: Decoded;
  const duplicates = validation === 'Ignore' ? undefined : duplicateKeys(text);
  try {
    decoded = decode(value, resource.definition, duplicates);
  } catch (error) {
    throw cannotHandle(resource, isError(error) ? error.message : '');
  }
  const { problems } = decoded;
  if (validation === 'Strict' && problems.length > 0) {
    throw cannotHandle(resource, `strict decoding error: ${problems.join(', ')}`);
  }
  return {
    object: typed(decoded.value, resource),
    warnings: validation === 'Warn' ? problems : [],
  };
}

/** Sets the kind and apiVersion of a decoded object, and converts it to its storage version. */
export function typed(value: Json, resource: Resource): KubeObject {
  const { kind: _, apiVersion: _version, metadata, ...rest } = value;
  const names = { kind: resource.kind, apiVersion: groupVersion(resource) };
  return toStored(
    { ...names, metadata: isJsonObject(metadata) ? metadata : {}, ...rest },
    resource,
  );
}

/** An object with Go's zero values, as decoded from an empty body. */
export function emptyObject(resource: Resource): KubeObject {
  return typed(decode({}, resource.definition).value, resource);
}

export function checkSize(text: string): void {
  if (Buffer.byteLength(text) <= MAX_BODY_BYTES) return;
  const message = `Request entity too large: limit is ${MAX_BODY_BYTES}`;
  throw new StatusError(413, 'RequestEntityTooLarge', message);
}

function summary(text: string): string {
  if (text === '') return '<empty>';
  const shown = text.startsWith('{') ? text : Buffer.from(text).toString('hex');
  return shown.length <= SUMMARY_LENGTH ? shown : `${shown.slice(0, SUMMARY_LENGTH)} ...`;
}

function checkKind(value: Json, resource: Resource): void {
  const kind = value.kind ?? resource.kind;
  const apiVersion = value.apiVersion ?? groupVersion(resource);
  if (kind === resource.kind && apiVersion === groupVersion(resource)) return;
  const given = printed(kind);
  const version = printed(apiVersion).replace(/^[^/]*\//, '');
  if (!RESOURCES.some((known) => known.kind === kind && groupVersion(known) === apiVersion)) {
    throw cannotHandle(resource, notRegistered(kind, apiVersion), { kind: given, version });
  }
  const internal = resource.group.startsWith('coordination') ? 'coordination' : 'core';
  const why = `converting (v1.${given}) to (${internal}.${resource.kind}): unknown conversion`;
  throw cannotHandle(resource, why, { kind: given, version });
}

export function notRegistered(kind: unknown, apiVersion: unknown): string {
  return `no kind "${printed(kind)}" is registered for version "${printed(apiVersion)}" in scheme "pkg/runtime/scheme.go:111"`;
}

function cannotHandle(
  resource: Resource,
  why: string,
  { kind, version }: Pick<Resource, 'kind' | 'version'> = resource,
): StatusError {
  return badRequest(
    `${kind} in version "${version}" cannot be handled as a ${resource.kind}: ${why}`,
  );
}

interface Frame {
  readonly path: string;
  readonly keys: Set<string>;
  key: string;
  /** The index of the current array item; undefined while scanning an object. */
  index: number | undefined;
}

/**
 * Finds the paths of keys that occur twice in a JSON text, such as `spec.renewTime`. JSON.parse
 * silently keeps the last value.
 *
 * @param text - valid JSON
 */
export function duplicateKeys(text: string): Set<string> {
  const found = new Set<string>();
  const frames: Frame[] = [];
  let lastString = '';
  for (const [token] of text.matchAll(/"(?:[^"\\]|\\.)*"|[{}[\],:]/gs)) {
    const frame = frames.at(-1);
    if (token === '{' || token === '[') {
      const path = frame ? pathOf(frame) : '';
      frames.push({ path, keys: new Set(), key: '', index: token === '[' ? 0 : undefined });
    } else if (token === '}' || token === ']') {
      frames.pop();
    } else if (token === ',') {
      if (frame?.index !== undefined) frame.index += 1;
    } else if (token !== ':') {
      lastString = token;
    } else if (frame) {
      frame.key = JSON.parse(lastString) as string;
      if (frame.keys.has(frame.key)) found.add(pathOf(frame));
      frame.keys.add(frame.key);
    }
  }
  return found;
}

function pathOf({ path, key, index }: Frame): string {
  return index === undefined ? joined(path, key) : `${path}[${index}]`;
}

const MAX_DEPTH = 10_000;

function isTooDeep(text: string): boolean {
  if (text.length <= MAX_DEPTH) return false;
  let depth = 0;
  for (const [token] of text.matchAll(/"(?:[^"\\]|\\.)*"|[{}[\]]/gs)) {
    if (token === '{' || token === '[') depth += 1;
    else if (token === '}' || token === ']') depth -= 1;
    if (depth > MAX_DEPTH) return true;
  }
  return false;
}

/** Returns why the API server rejects this text as JSON, or an empty string. */
export function jsonProblem(text: string): string {
  if (isTooDeep(text)) return `invalid JSON: nested more than ${MAX_DEPTH} levels deep`;
  try {
    JSON.parse(text);
    return '';
  } catch (error) {
    return `invalid JSON: ${textOf(error)}`;
  }
}

const TYPE_META =
  'struct { APIVersion string "json:\\"apiVersion,omitempty\\""; Kind string "json:\\"kind,omitempty\\"" }';

/**
 * Parses an object. `null` is an empty object, as in Go.
 *
 * @param problem - creates the error from the reason
 */
export function parseObject(text: string, problem: (why: string) => Error): Json {
  const why = jsonProblem(text);
  if (why !== '') throw problem(why);
  const value: unknown = JSON.parse(text);
  if (isJsonObject(value)) return value;
  if (value === null) return {};
  const found = Array.isArray(value) ? 'array' : typeof value;
  throw problem(`json: cannot unmarshal ${found} into Go value of type ${TYPE_META}`);
}
