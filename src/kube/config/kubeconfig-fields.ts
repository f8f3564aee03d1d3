import { readFileSync } from 'node:fs';
import { isObject } from '../../util/json-fields.ts';
import { LeaseholdError, textOf } from '../../util/errors.ts';
import { Unquoted } from './kubeconfig-yaml.ts';

/** The raw, unvalidated fields of a cluster, user or context. */
export type Fields = Readonly<Record<string, unknown>>;

/** The character that the decoder substitutes for invalid UTF-8. */
const REPLACEMENT_CHARACTER = '\uFFFD';

/** The expected type of a kubeconfig field. A `secret` is a string whose value never appears in error messages. */
type Kind = 'string' | 'secret' | 'boolean' | 'mapping' | 'strings' | 'mapping of strings';
export type Shape = Readonly<Record<string, Kind>>;

const EXPECTED: Record<Kind, string> = {
  string: 'a string',
  secret: 'a string',
  boolean: 'true or false, without quotes',
  mapping: 'a mapping',
  strings: 'a list of strings',
  'mapping of strings': 'a mapping of lists of strings',
};

/**
 * Throws if a field has the wrong type. Without this check, such a field would be ignored silently. For example, YAML
 * parses the unquoted `namespace: 2024` as a number.
 *
 * @param path - path of the fields in the file, with a trailing dot: `contexts[prod].context.`
 * @throws LeaseholdError `CONFIGURATION`
 */
export function checkFields(source: string, path: string, fields: Fields, shape: Shape): void {
  for (const [key, kind] of Object.entries(shape)) {
    const value = fields[key];
    if (value === undefined || value === null || isKind(value, kind)) continue;
    throw configError(source, `${path}${key} ${typeErrorText(value, kind)}`);
  }
}

function typeErrorText(value: unknown, kind: Kind): string {
  if (typeof value === 'string' && value.includes(REPLACEMENT_CHARACTER)) return 'is not UTF-8';
  const needsQuotes = value instanceof Unquoted && (kind === 'string' || kind === 'secret');
  const what = needsQuotes && kind === 'string' ? value.source : 'it';
  return `must be ${EXPECTED[kind]}${needsQuotes ? `: put ${what} in quotes` : ''}`;
}

function isKind(value: unknown, kind: Kind): boolean {
  switch (kind) {
    case 'string':
    case 'secret':
      return isString(value);
    case 'boolean':
      return value instanceof Unquoted && typeof value.value === 'boolean';
    case 'mapping':
      return isFields(value);
    case 'strings':
      return Array.isArray(value) && value.every((item) => item === null || isString(item));
    case 'mapping of strings':
      return isFields(value) && Object.values(value).every((item) => isKind(item, 'strings'));
  }
}

/**
 * Whether the value is a valid string. Unquoted words such as `on` or `no` count as strings, because only YAML 1.1
 * treats them as booleans.
 */
function isString(value: unknown): boolean {
  if (typeof value === 'string') return !value.includes(REPLACEMENT_CHARACTER);
  return value instanceof Unquoted && /^(y|yes|on|n|no|off)$/i.test(value.source);
}

/** The field, if it is a non-empty string. */
export function text(fields: Fields, key: string): string | undefined {
  return asText(fields[key]) || undefined;
}

export function texts(values: unknown): string[] {
  if (!Array.isArray(values)) return [];
  return values.map(asText).filter((value) => value !== undefined);
}

function asText(value: unknown): string | undefined {
  if (value instanceof Unquoted) return value.source;
  return typeof value === 'string' ? value : undefined;
}

export function flag(fields: Fields, key: string): boolean {
  const value = fields[key];
  return value instanceof Unquoted && value.value === true;
}

export function isFields(value: unknown): value is Fields {
  return isObject(value) && !(value instanceof Unquoted);
}

export function configError(source: string, what: string, cause?: unknown): LeaseholdError {
  return new LeaseholdError('CONFIGURATION', `${source}: ${what}`, { cause });
}

/**
 * Returns a certificate or key: `data` decoded from base64 if it is set, otherwise the content of the file at `path`.
 *
 * @param key - the name of the kubeconfig field, for error messages
 */
export function pem(
  source: string,
  key: string,
  data: string | undefined,
  path: string | undefined,
): Buffer | undefined {
  if (data !== undefined) return Buffer.from(data, 'base64');
  if (path === undefined) return undefined;
  return contents(source, key, path);
}

/** @throws LeaseholdError `CONFIGURATION` if the file cannot be read or is empty */
export function contents(source: string, key: string, path: string): Buffer {
  try {
    const bytes = readFileSync(path);
    if (bytes.toString('latin1').trim() !== '') return bytes;
  } catch (error) {
    throw configError(source, `${key}: ${textOf(error)}`, error);
  }
  // Treat an empty file as an error, because another process may still be writing it.
  throw configError(source, `${key}: ${path} is empty`);
}
