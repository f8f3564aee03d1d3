/** Readers for fields of Kubernetes objects. Each returns an empty value if the field is missing or has another type. */
import { isObject } from './json-fields.ts';

export type Json = Readonly<Record<string, unknown>>;

export function objectAt(value: unknown, key: string): Json {
  const found = isObject(value) ? value[key] : undefined;
  return isObject(found) ? found : {};
}

export function list(value: unknown): Json[] {
  return Array.isArray(value) ? value.filter(isObject) : [];
}

export function text(value: unknown): string {
  return typeof value === 'string' ? value : '';
}

/**
 * Parses a timestamp into milliseconds since the epoch. Returns undefined if it is invalid, or is Go's or Unix's zero
 * time, which means "unknown".
 */
export function parseTime(value: unknown): number | undefined {
  const time = typeof value === 'string' ? Date.parse(value) : Number.NaN;
  return Number.isNaN(time) || time <= 0 ? undefined : time;
}
