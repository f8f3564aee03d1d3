import type { Entry } from './entry.ts';
import { invalid } from '../util/errors.ts';
import { isObject } from '../util/json-fields.ts';

/** Application data attached to a hold, a wait or a group member, such as a reason or an address. */
export type Metadata = Readonly<Record<string, string | number | boolean>>;

/** Each change of a record is sent to all processes that watch it, so entries have to be small. */
const MAX_LENGTH = 256;

/**
 * Formats metadata as a field of an entry: JSON without spaces, because spaces separate the fields. Undefined if there
 * is none.
 */
export function formatMetadata(metadata: Metadata): string;
export function formatMetadata(metadata: Metadata | undefined): string | undefined;
export function formatMetadata(metadata: Metadata | undefined): string | undefined {
  if (metadata === undefined) return undefined;
  if (!isObject(metadata) || !Object.values(metadata).every(isPlain)) {
    throw invalid('metadata is an object whose values are strings, finite numbers or booleans');
  }
  const text = JSON.stringify(metadata).replaceAll(' ', '\\u0020');
  if (text.length > MAX_LENGTH) {
    throw invalid(
      `metadata has at most ${String(MAX_LENGTH)} characters as JSON, of which a space counts as 6: it has ${String(text.length)}; store the rest elsewhere, and its location here`,
    );
  }
  return text;
}

/**
 * Adds the end of the hold as `until` to metadata from {@link formatMetadata}, unless the caller has set that key or
 * the result would be too long.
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

/** Validates the length of the reason in a release request. */
export function checkReason(reason: string): void {
  if (reason.length <= MAX_LENGTH) return;
  throw invalid(
    `the reason has at most ${String(MAX_LENGTH)} characters: it has ${String(reason.length)}`,
  );
}

/** Distinguishes a member of a group from a reader. */
export const MEMBER_FIELD = 'member=1';

export function isMember({ text }: Entry): boolean {
  return text.split(' ').includes(MEMBER_FIELD);
}

function isPlain(value: unknown): value is string | number | boolean {
  return typeof value === 'string' || typeof value === 'boolean' || Number.isFinite(value);
}
