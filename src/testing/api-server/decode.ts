import { isJsonObject, type Json } from './object.ts';
import { MICRO_TIME, QUANTITY, resolved, structName, TIME, type Schema } from './schema.ts';

/** A decoded object, and the problems that were found. */
export interface Decoded {
  readonly value: Json;
  /**
   * Messages such as `unknown field "spec.x"` or `duplicate field "spec.y"`, in the order in which the fields occur in
   * the request.
   */
  readonly problems: readonly string[];
}

/**
 * Selects which Go decoder the error messages imitate. `json` is encoding/json. `converter` is the decoder for the
 * result of a strategic merge patch, which also lets integers overflow.
 */
export type ErrorStyle = 'json' | 'converter';

/**
 * The structs in which an empty string is kept, because their Go fields are pointers. In other structs, an empty string
 * means that the field is not set.
 */
const KEEPS_EMPTY = new Set(['LeaseSpec']);

/**
 * Decodes a value as the API server does. Drops unknown fields, normalizes times, and omits null and empty values.
 *
 * @param duplicates - paths of keys that occur twice in the text
 * @throws Error with the message of Go's encoding/json if a field has the wrong type
 */
export function decode(
  value: Json,
  definition: string,
  duplicates: ReadonlySet<string> = new Set(),
  errorStyle: ErrorStyle = 'json',
): Decoded {
  const decoder = new Decoder(duplicates, errorStyle);
  const decoded = decoder.struct(value, { ref: definition }, { name: '', go: '' });
  return { value: decoded, problems: decoder.problems };
}

/**
 * The path of a field in two forms. `name` includes list indexes. `go` has no list indexes, like the paths in Go's
 * error messages.
 */
interface FieldPath {
  readonly name: string;
  readonly go: string;
}

class Decoder {
  readonly problems: string[] = [];
  readonly #duplicates: ReadonlySet<string>;
  readonly #errorStyle: ErrorStyle;

  constructor(duplicates: ReadonlySet<string>, errorStyle: ErrorStyle) {
    this.#duplicates = duplicates;
    this.#errorStyle = errorStyle;
  }

  struct(value: Json, schema: Schema, fieldPath: FieldPath): Json {
    const { properties = {} } = resolved(schema);
    const type = structName(schema.ref ?? '');
    // Read the fields in request order, because that determines the order of errors. The result has the fields in
    // schema order.
    const read: Record<string, unknown> = {};
    for (const [key, given] of Object.entries(value)) {
      const at = { name: joined(fieldPath.name, key), go: joined(fieldPath.go, key) };
      if (this.#duplicates.has(at.name)) this.problems.push(`duplicate field "${at.name}"`);
      const field = properties[key];
      if (!field) this.problems.push(`unknown field "${at.name}"`);
      else if (given !== null && given !== undefined)
        read[key] = this.#value(given, field, at, type);
    }
    const result: Record<string, unknown> = {};
    for (const [key, field] of Object.entries(properties)) {
      if (!(key in read)) {
        const initial = initialValue(field);
        if (initial !== undefined) result[key] = initial;
      } else if (!isEmpty(read[key]) || KEEPS_EMPTY.has(type)) {
        result[key] = read[key];
      }
    }
    return result;
  }

  #value(value: unknown, schema: Schema, fieldPath: FieldPath, owner: string): unknown {
    if (schema.ref === MICRO_TIME || schema.ref === TIME) {
      if (typeof value !== 'string') {
        const into =
          this.#errorStyle === 'json' ? `struct field ${owner}.${fieldPath.go} of` : 'value of';
        throw new Error(`json: cannot unmarshal ${kindOf(value)} into Go ${into} type string`);
      }
      return parseTime(value, schema.ref === MICRO_TIME);
    }
    if (schema.ref === QUANTITY) return String(value);
    const { type, properties, items, additionalProperties, format } = resolved(schema);
    const wrong = (literal = ''): Error => {
      const into = goType(schema);
      if (this.#errorStyle === 'converter') return new Error(notConverted(value, into));
      return new Error(
        `json: cannot unmarshal ${kindOf(value)}${literal} into Go struct field ${owner}.${fieldPath.go} of type ${into}`,
      );
    };
    if (!isOfType(value, type)) throw wrong();
    if (typeof value === 'number' && type === 'integer' && !fits(value, format)) {
      if (this.#errorStyle === 'converter' && Number.isInteger(value)) return value | 0;
      throw wrong(` ${value}`);
    }
    if (Array.isArray(value)) {
      return value.map((item: unknown, index) => {
        const at = { name: `${fieldPath.name}[${index}]`, go: fieldPath.go };
        return this.#value(item, items ?? {}, at, owner);
      });
    }
    if (isJsonObject(value) && properties) return this.struct(value, schema, fieldPath);
    if (isJsonObject(value) && additionalProperties) {
      return this.#map(value, additionalProperties, fieldPath, owner);
    }
    return value;
  }

  #map(value: Json, schema: Schema, fieldPath: FieldPath, owner: string): Json {
    const result: Record<string, unknown> = {};
    for (const [key, item] of Object.entries(value)) {
      const name = joined(fieldPath.name, key);
      if (this.#duplicates.has(name)) this.problems.push(`duplicate field "${name}"`);
      result[key] =
        item === null && schema.type === 'string'
          ? ''
          : this.#value(item, schema, { name, go: fieldPath.go }, owner);
    }
    // Go sorts the keys of maps.
    return Object.fromEntries(Object.entries(result).sort(([a], [b]) => (a < b ? -1 : 1)));
  }
}

/** Appends a key to a field path such as `spec.renewTime`. */
export function joined(path: string, key: string): string {
  return path === '' ? key : `${path}.${key}`;
}

function isOfType(value: unknown, type: string | undefined): boolean {
  switch (type) {
    case 'string':
    case 'boolean':
      return typeof value === type;
    case 'integer':
      return typeof value === 'number';
    case 'array':
      return Array.isArray(value);
    case 'object':
      return isJsonObject(value);
    default:
      return true;
  }
}

/** Returns the value that Go gives a missing field: an empty struct, or the schema's default. */
function initialValue(schema: Schema): unknown {
  const initial = schema.default;
  if (!isJsonObject(initial)) return initial === '' || initial === 0 ? undefined : initial;
  const { properties = {} } = resolved(schema);
  const result: Record<string, unknown> = {};
  for (const [key, field] of Object.entries(properties)) {
    const value = initialValue(field);
    if (value !== undefined) result[key] = value;
  }
  return result;
}

function isEmpty(value: unknown): boolean {
  return value === '' || (Array.isArray(value) && value.length === 0);
}

function kindOf(value: unknown): string {
  if (Array.isArray(value)) return 'array';
  if (typeof value === 'boolean') return 'bool';
  return value === null ? 'null' : typeof value;
}

function notConverted(value: unknown, goType: string): string {
  if (typeof value !== 'number') return `unrecognized type: ${goType}`;
  return `cannot convert ${Number.isInteger(value) ? 'int64' : 'float64'} to ${goType}`;
}

function fits(value: number, format: string | undefined): boolean {
  if (!Number.isInteger(value)) return false;
  return format !== 'int32' || (value >= -2_147_483_648 && value <= 2_147_483_647);
}

function goType(schema: Schema): string {
  const { type, format, items, additionalProperties } = resolved(schema);
  switch (type) {
    case 'integer':
      return format ?? 'int64';
    case 'boolean':
      return 'bool';
    case 'array':
      return `[]${goType(items ?? {})}`;
    case 'object':
      if (additionalProperties) return `map[string]${goType(additionalProperties)}`;
      return schema.ref === undefined ? 'map[string]interface {}' : `v1.${structName(schema.ref)}`;
    default:
      return 'string';
  }
}

type TimePart = readonly [pattern: RegExp, name: string];

/**
 * The parts of a timestamp, in order. Each part has a name from Go's time layout, such as `2006` for the year. Go's
 * error messages quote these names.
 */
const DATE: readonly TimePart[] = [
  '2006',
  '-',
  '01',
  '-',
  '02',
  'T',
  '15',
  ':',
  '04',
  ':',
  '05',
].map((part) => [new RegExp(/\d/.test(part) ? `^\\d{${part.length}}` : `^${part}`), part]);
const ZONE: TimePart = [/^(Z|[+-]\d{2}:\d{2})/, 'Z07:00'];

/**
 * Normalizes an RFC 3339 timestamp to UTC. A `Time` gets whole seconds, and a `MicroTime` exactly six fraction digits.
 *
 * @throws Error with the message of Go's time package
 */
function parseTime(text: string, isMicro: boolean): string {
  const what = `parsing time ${JSON.stringify(text)}`;
  const fraction: TimePart = isMicro ? [/^[.,]\d{6}/, '.000000'] : [/^([.,]\d+)?/, ''];
  const layout = `2006-01-02T15:04:05${fraction[1]}Z07:00`;
  let rest = text;
  const taken: string[] = [];
  for (const [pattern, name] of [...DATE, fraction, ZONE]) {
    const found = pattern.exec(rest)?.[0];
    if (found === undefined) {
      throw new Error(`${what} as "${layout}": cannot parse ${JSON.stringify(rest)} as "${name}"`);
    }
    taken.push(found);
    rest = rest.slice(found.length);
  }
  if (rest !== '') throw new Error(`${what}: extra text: ${JSON.stringify(rest)}`);
  const seconds = taken.slice(0, DATE.length).join('');
  const outOfRange = partOutOfRange(seconds);
  if (outOfRange !== undefined) throw new Error(`${what}: ${outOfRange} out of range`);
  const [digits = '', zone = ''] = taken.slice(-2);
  const time = new Date(seconds + zone).toISOString().slice(0, 19);
  return isMicro ? `${time}.${digits.slice(1)}Z` : `${time}Z`;
}

function partOutOfRange(seconds: string): string | undefined {
  const [year = 0, month = 0, ...others] = seconds.split(/\D/).map(Number);
  if (month < 1 || month > 12) return 'month';
  const days = new Date(Date.UTC(year, month, 0)).getUTCDate();
  const [day = 0, hour = 0, minute = 0, second = 0] = others;
  if (day < 1 || day > days) return 'day';
  if (hour > 23) return 'hour';
  if (minute > 59) return 'minute';
  return second > 59 ? 'second' : undefined;
}
