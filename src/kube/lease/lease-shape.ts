import { isObject } from '../../util/json-fields.ts';
import type { Lease } from '../../protocol/lease.ts';

const STRING_FIELDS = ['holderIdentity', 'acquireTime', 'renewTime', 'strategy', 'preferredHolder'];
const INTEGER_FIELDS = ['leaseDurationSeconds', 'leaseTransitions'];

/**
 * Returns the value as a Lease, or throws if a field that leasehold uses is invalid. A proxy may return arbitrary JSON
 * instead of a Lease.
 */
export function asLease(value: unknown, name?: string): Lease {
  const problem = problemOf(value, name);
  if (problem !== undefined) throw new Error(`the response is not a valid Lease: ${problem}`);
  return value as Lease;
}

function problemOf(value: unknown, name: string | undefined): string | undefined {
  if (!isObject(value)) return 'it is not an object';
  const { metadata, spec } = value;
  if (!isObject(metadata)) return 'it has no metadata';
  if (!isNonEmptyString(metadata.name)) return 'it has no name';
  if (name !== undefined && metadata.name !== name) return `it is ${metadata.name}, not ${name}`;
  if (!isNonEmptyString(metadata.uid)) return 'it has no uid';
  if (!isNonEmptyString(metadata.resourceVersion) || !/^\d+$/.test(metadata.resourceVersion)) {
    return 'its resourceVersion is not a number';
  }
  if (!isOptional(metadata.namespace, isNonEmptyString)) return 'its namespace is not a string';
  if (!isOptional(metadata.labels, isStringMap)) return 'its labels are not strings';
  if (!isOptional(metadata.annotations, isStringMap)) return 'its annotations are not strings';
  if (!isOptional(metadata.ownerReferences, isObjects)) return 'its owners are not a list';
  if (!isOptional(metadata.managedFields, isObjects)) return 'its managed fields are not a list';
  if (!isOptional(metadata.creationTimestamp, isString))
    return 'its creationTimestamp is not a string';
  if (!isOptional(spec, isObject)) return 'its spec is not an object';
  const fields = isObject(spec) ? spec : {};
  const invalidField =
    STRING_FIELDS.find((key) => !isOptional(fields[key], isString)) ??
    INTEGER_FIELDS.find((key) => !isOptional(fields[key], Number.isSafeInteger));
  return invalidField === undefined ? undefined : `its spec.${invalidField} has the wrong type`;
}

function isOptional(value: unknown, is: (value: unknown) => boolean): boolean {
  return value === undefined || value === null || is(value);
}

function isObjects(value: unknown): boolean {
  return Array.isArray(value) && value.every(isObject);
}

function isStringMap(value: unknown): boolean {
  return isObject(value) && Object.values(value).every(isString);
}

function isString(value: unknown): value is string {
  return typeof value === 'string';
}

function isNonEmptyString(value: unknown): value is string {
  return isString(value) && value !== '';
}
