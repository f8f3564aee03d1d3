import { formatTime, type Json } from './object.ts';
import { groupVersion, RESOURCES } from './resources.ts';
import {
  INT_OR_STRING,
  META,
  MICRO_TIME,
  QUANTITY,
  resolved,
  TIME,
  type Schema,
} from './schema.ts';
import { badRequest } from './api-status.ts';

/** The content type that Go clients, and some kubectl commands, use for built-in types. */
export const PROTOBUF = 'application/vnd.kubernetes.protobuf';

const MAGIC = Buffer.from('k8s\0');

/** The schema names of kinds that occur in requests but are never stored. */
const UNSTORED_KINDS: Readonly<Record<string, string>> = {
  SelfSubjectReview: 'io.k8s.api.authentication.v1.SelfSubjectReview',
  TokenRequest: 'io.k8s.api.authentication.v1.TokenRequest',
  SelfSubjectAccessReview: 'io.k8s.api.authorization.v1.SelfSubjectAccessReview',
  SelfSubjectRulesReview: 'io.k8s.api.authorization.v1.SelfSubjectRulesReview',
  DeleteOptions: `${META}.DeleteOptions`,
};

/**
 * The fields for which zero means "not set". These fields are not pointers in Go, so clients encode a missing value as
 * zero.
 */
const ZERO_MEANS_UNSET = new Set([
  'generation',
  'nodePort',
  'hostPort',
  'count',
  'deprecatedCount',
]);

/**
 * Converts an object from protobuf to JSON.
 *
 * @throws StatusError 400 if the object is invalid or has an unknown kind
 */
export function protobufToJson(bytes: Buffer): string {
  if (bytes.length === 0) return '';
  if (!bytes.subarray(0, MAGIC.length).equals(MAGIC)) {
    throw badRequest('the body of the request is no protobuf of Kubernetes');
  }
  // Field 1 of the envelope is the type (apiVersion, kind), field 2 the object.
  const envelope = readFields(bytes.subarray(MAGIC.length));
  const type = readFields(bytesAt(envelope, 1));
  const apiVersion = textAt(type, 1);
  const kind = textAt(type, 2);
  const resource = RESOURCES.find(
    (known) => known.kind === kind && groupVersion(known) === apiVersion,
  );
  const definition = resource?.definition ?? UNSTORED_KINDS[kind];
  if (definition === undefined) {
    throw badRequest(
      `no kind "${kind}" is registered for version "${apiVersion}" in scheme "pkg/api/legacyscheme/scheme.go:30"`,
    );
  }
  const object = message(bytesAt(envelope, 2), { ref: definition });
  return JSON.stringify({ ...object, kind, apiVersion });
}

type Value = bigint | Buffer;
type Fields = Map<number, Value[]>;

function bytesOf(value: Value | undefined): Buffer {
  return Buffer.isBuffer(value) ? value : Buffer.alloc(0);
}

/** Returns the bytes of the field with this number. If the field occurs more than once, the last value wins. */
function bytesAt(fields: Fields, number: number): Buffer {
  return bytesOf(fields.get(number)?.at(-1));
}

function textAt(fields: Fields, number: number): string {
  return bytesAt(fields, number).toString('utf8');
}

function numberAt(fields: Fields, number: number): number {
  return Number(fields.get(number)?.at(-1) ?? 0n);
}

/** Parses a protobuf message. Returns the values, indexed by field number. */
function readFields(bytes: Buffer): Fields {
  const fields: Fields = new Map();
  let position = 0;
  const varint = (): bigint => {
    let value = 0n;
    for (let shift = 0n; ; shift += 7n) {
      const byte = bytes[position++];
      if (byte === undefined) throw badRequest('the protobuf of the request ends too early');
      value |= BigInt(byte & 0x7f) << shift;
      if (byte < 0x80) return BigInt.asIntN(64, value);
    }
  };
  while (position < bytes.length) {
    const tag = Number(varint());
    const wireType = tag & 7;
    let value: Value;
    if (wireType === 0) value = varint();
    else {
      const length = wireType === 2 ? Number(varint()) : wireType === 1 ? 8 : 4;
      value = bytes.subarray(position, position + length);
      position += length;
    }
    const number = tag >>> 3;
    fields.getOrInsert(number, []).push(value);
  }
  return fields;
}

function message(bytes: Buffer, schema: Schema): Json {
  const fields = readFields(bytes);
  const result: Record<string, unknown> = {};
  for (const [name, property] of Object.entries(resolved(schema).properties ?? {})) {
    const { number, embeddedIn } = property;
    if (number === undefined) continue;
    const within = embeddedIn === undefined ? fields : readFields(bytesAt(fields, embeddedIn));
    const values = within.get(number);
    const value = values && field(values, property);
    if (value !== undefined && !(value === 0 && ZERO_MEANS_UNSET.has(name))) result[name] = value;
  }
  return result;
}

function field(values: readonly Value[], schema: Schema): unknown {
  const { type, items, additionalProperties } = resolved(schema);
  if (type === 'array') {
    return values.map((value) => single(value, items ?? {}));
  }
  if (type === 'object' && additionalProperties) {
    const entries = values.map((value) => {
      const entry = readFields(bytesOf(value));
      return [textAt(entry, 1), single(bytesAt(entry, 2), additionalProperties)];
    });
    return Object.fromEntries(entries) as unknown;
  }
  return single(values.at(-1) ?? 0n, schema);
}

function single(value: Value, schema: Schema): unknown {
  const { type, format, properties } = resolved(schema);
  const bytes = bytesOf(value);
  switch (schema.ref) {
    case TIME:
    case MICRO_TIME:
      return time(bytes, schema.ref === MICRO_TIME);
    case QUANTITY:
      return textAt(readFields(bytes), 1);
    case INT_OR_STRING: {
      const parts = readFields(bytes);
      return numberAt(parts, 1) === 1 ? textAt(parts, 3) : numberAt(parts, 2);
    }
    case undefined:
      break;
    default:
      // The only type without properties in its schema is `FieldsV1`, which wraps raw JSON.
      return properties ? message(bytes, schema) : JSON.parse(textAt(readFields(bytes), 1) || '{}');
  }
  if (type === 'boolean') return value === 1n;
  if (type === 'integer') return Number(value);
  return bytes.toString(format === 'byte' ? 'base64' : 'utf8');
}

/** Decodes a protobuf timestamp. An empty message is Go's zero time, which becomes null. */
function time(bytes: Buffer, isMicro: boolean): string | null {
  if (bytes.length === 0) return null;
  const parts = readFields(bytes);
  const seconds = formatTime(numberAt(parts, 1) * 1_000);
  if (!isMicro) return seconds;
  const micros = Math.floor(numberAt(parts, 2) / 1_000);
  return seconds.replace('Z', `.${String(micros).padStart(6, '0')}Z`);
}
