import { isObject } from '../../util/json-fields.ts';
import type { Lease } from '../../protocol/lease.ts';

const TEXTS = ['holderIdentity', 'acquireTime', 'renewTime', 'strategy', 'preferredHolder'];
const NUMBERS = ['leaseDurationSeconds', 'leaseTransitions'];

/** Validates that a value is a Lease with all fields that other code relies on, and not arbitrary JSON from a proxy. */
export function asLease(value: unknown, name?: string): Lease {
  const problem = problemOf(value, name);
  if (problem !== undefined) throw new Error(`the response is not a valid Lease: ${problem}`);
  return value as Lease;
}

function problemOf(value: unknown, name: string | undefined): string | undefined {
  if (!isObject(value)) return 'it is not an object';
  const { metadata, spec } = value;
  if (!isObject(metadata)) return 'it has no metadata';
  if (!isText(metadata.name)) return 'it has no name';
  if (name !== undefined && metadata.name !== name) return `it is ${metadata.name}, not ${name}`;
  if (!isText(metadata.uid)) return 'it has no uid';
  if (!isText(metadata.resourceVersion) || !/^\d+$/.test(metadata.resourceVersion)) {
    return 'its resourceVersion is not a number';
  }
  if (!isOptional(metadata.namespace, isText)) return 'its namespace is not a string';
  if (!isOptional(metadata.labels, isTexts)) return 'its labels are not strings';
  if (!isOptional(metadata.annotations, isTexts)) return 'its annotations are not strings';
  if (!isOptional(metadata.ownerReferences, isObjects)) return 'its owners are not a list';
  if (!isOptional(metadata.managedFields, isObjects)) return 'its managed fields are not a list';
  if (!isOptional(metadata.creationTimestamp, isString))
    return 'its creationTimestamp is not a string';
  if (!isOptional(spec, isObject)) return 'its spec is not an object';
  const fields = isObject(spec) ? spec : {};
  const odd =
    TEXTS.find((key) => !isOptional(fields[key], isString)) ??
    NUMBERS.find((key) => !isOptional(fields[key], Number.isSafeInteger));
  return odd === undefined ? undefined : `its spec.${odd} has the wrong type`;
}

function isOptional(value: unknown, is: (value: unknown) => boolean): boolean {
  return value === undefined || value === null || is(value);
}

function isObjects(value: unknown): boolean {
  return Array.isArray(value) && value.every(isObject);
}

function isTexts(value: unknown): boolean {
  return isObject(value) && Object.values(value).every(isString);
}

function isString(value: unknown): value is string {
  return typeof value === 'string';
}

function isText(value: unknown): value is string {
  return isString(value) && value !== '';
}
