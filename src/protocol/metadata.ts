import type { Entry } from './entry.ts';
import { invalid } from '../util/errors.ts';
import { isObject } from '../util/json-fields.ts';

/** Application data, such as a reason or an address. A lock holder, a waiter or a group member can attach it. */
export type Metadata = Readonly<Record<string, string | number | boolean>>;

/**
 * The maximum length of metadata. The limit is small because the API server sends the whole Lease to every watcher on
 * each change.
 */
const MAX_LENGTH = 256;

/**
 * Serializes metadata for a lock entry. Spaces in the JSON are escaped, because spaces separate the fields of an entry.
 * Returns undefined if there is no metadata.
 */
export function formatMetadata(metadata: Metadata): string;
export function formatMetadata(metadata: Metadata | undefined): string | undefined;
export function formatMetadata(metadata: Metadata | undefined): string | undefined {
  if (metadata === undefined) return undefined;
  if (!isObject(metadata) || !Object.values(metadata).every(isPlain)) {
    throw invalid(
      'metadata must be an object whose values are strings, finite numbers or booleans',
    );
  }
  const text = JSON.stringify(metadata).replaceAll(' ', '\\u0020');
  if (text.length > MAX_LENGTH) {
    throw invalid(
      `metadata may have at most ${MAX_LENGTH} characters as JSON (a space counts as 6), but has ${text.length}: store the data elsewhere, and pass a reference to it`,
    );
  }
  return text;
}

/**
 * Adds the key `until` to serialized metadata; see {@link formatMetadata}. The key tells when the hold ends at the
 * latest. Returns the metadata unchanged if the key already exists or the result would be too long.
 *
 * @param until - Unix time in ms
 */
export function withUntil(data: string | undefined, until: number): string | undefined {
  const metadata = JSON.parse(data ?? '{}') as Metadata;
  try {
    return formatMetadata({ until: new Date(until).toISOString(), ...metadata });
  } catch {
    return data;
  }
}

/** The metadata of an entry. Undefined if it has none. Unreadable parts are omitted. */
export function metadataOf({ text }: Entry): Metadata | undefined {
  const field = text.split(' ').find((pair) => pair.startsWith('data='));
  if (field === undefined) return undefined;
  try {
    const parsed: unknown = JSON.parse(field.slice('data='.length));
    if (typeof parsed !== 'object' || parsed === null) return {};
    return Object.fromEntries(Object.entries(parsed).filter(([, value]) => isPlain(value)));
  } catch {
    return {};
  }
}

/** Validates the length of the reason for a release request or for pausing a job. */
export function checkReason(reason: string): void {
  if (reason.length <= MAX_LENGTH) return;
  throw invalid(`the reason may have at most ${MAX_LENGTH} characters: it has ${reason.length}`);
}

/**
 * Marks a lock entry as a group member. The mode cannot show this, because group members and readers both use the mode
 * `shared`.
 */
export const MEMBER_FIELD = 'member=1';

export function isMember({ text }: Entry): boolean {
  return text.split(' ').includes(MEMBER_FIELD);
}

function isPlain(value: unknown): value is string | number | boolean {
  return typeof value === 'string' || typeof value === 'boolean' || Number.isFinite(value);
}
