import { parseExpiry } from './expiry.ts';
import type { Mode } from './mode.ts';
import { formatPairs, parsePairs } from '../util/pairs.ts';

/**
 * One holder or waiter of a lock. It is stored in the annotation `holder.leasehold.dev/<attempt id>` or
 * `queue.leasehold.dev/<attempt id>`, as `key=value` pairs separated by single spaces.
 */
export interface Entry {
  /** The attempt id: the session's suffix and a counter. */
  readonly id: string;
  /** The format version. Clients treat an entry of a newer version as blocking, and never modify it. */
  readonly version: number;
  readonly session: string;
  readonly sessionUid: string;
  /** The TTL of the session, in seconds. */
  readonly ttl: number;
  readonly mode: string;
  /** The number of permits that the entry takes; 1 unless its mode is `permit`. */
  readonly weight: number;
  /** In mode `permit`: the total number of permits, as stated by the entry's owner. */
  readonly of: number | undefined;
  /** How many seconds the entry stays after the death of its owner; see `lock-delay.ts`. */
  readonly lockDelay: number;
  /** When the duration of the hold ends, if the entry states that; see `expiry.ts`. */
  readonly endsAt?: number;
  /**
   * For a waiter: the Lease's resourceVersion when the waiter first read the Lease. The queue is sorted by this value.
   */
  readonly seen: bigint | undefined;
  /**
   * For a holder: the fencing token. The entry of the holder that created the Lease gets its token only with the next
   * write of a `settle()` result.
   */
  readonly fence: bigint | undefined;
  /** When the wait or hold started, as Unix time in ms by the owner's clock. For display only. */
  readonly since: number | undefined;
  /**
   * The raw annotation value. Updates edit this text, which preserves keys that this version of leasehold does not
   * know.
   */
  readonly text: string;
}

export type SessionRef = Pick<Entry, 'session' | 'sessionUid'>;

export const FORMAT_VERSION = 1;
const MAX_TTL = 2_147_483_647;
/**
 * The maximum `lockDelay`, in seconds. A larger value in an entry is capped, which limits how long a dead process can
 * block a lock.
 */
export const MAX_LOCK_DELAY = 3_600;
const ID = /^[0-9a-z]+-[0-9]+$/;
/**
 * A cache of parsed entries, keyed by id. Each watch event for a lock contains all of its entries, and most of them are
 * unchanged.
 */
const recent = new Map<string, Entry>();
const MAX_RECENT = 256;

export function attemptId(sessionSuffix: string, counter: number): string {
  return `${sessionSuffix}-${counter}`;
}

/** Formats the annotation value for a new attempt: a waiter if `seen` is set, otherwise a holder. */
export function formatEntry(entry: {
  session: string;
  sessionUid: string;
  ttl: number;
  mode: Mode;
  weight?: number | undefined;
  of?: number | undefined;
  /** Additional pairs, separated by single spaces. */
  more?: string | undefined;
  /** The application's metadata; see `metadata.ts`. */
  data?: string | undefined;
  /** How long the lock stays taken after the holder dies, in seconds. */
  lockDelay?: number | undefined;
  seen?: bigint;
  /** The writer's identity, which the guard (admission policy) checks. */
  principal?: string | undefined;
  /** When the wait or hold started, as a Kubernetes MicroTime. */
  since: string;
}): string {
  const { session, sessionUid: uid, ttl, mode, weight, of, more, data, principal, seen } = entry;
  const required = { v: FORMAT_VERSION, session, uid, ttl, mode, weight, of };
  const optional = { data, delay: entry.lockDelay, principal, seen, since: sinceText(entry.since) };
  const parts = [
    formatPairs(Object.entries(required)),
    more,
    formatPairs(Object.entries(optional)),
  ];
  return parts.filter((part) => part !== undefined).join(' ');
}

/**
 * Truncates a MicroTime to whole seconds, for an entry's `since` field. Entries should be short, because every watch
 * event for the lock contains all entries.
 */
export function sinceText(microTime: string): string {
  return `${microTime.slice(0, 19)}Z`;
}

/**
 * Returns the entry text with `key` set to `value`, or without `key` if `value` is undefined. All other pairs are kept.
 */
export function withField(text: string, key: string, value: string | undefined): string {
  const pairs = text.split(' ').filter((pair) => !pair.startsWith(`${key}=`));
  if (value !== undefined) pairs.push(`${key}=${value}`);
  return pairs.join(' ');
}

export function parseEntry(id: string, text: string): Entry | undefined {
  const known = recent.get(id);
  if (known?.text === text) return known;
  const entry = readEntry(id, text);
  if (recent.size >= MAX_RECENT) recent.clear();
  if (entry) recent.set(id, entry);
  return entry;
}

function readEntry(id: string, text: string): Entry | undefined {
  const fields = parsePairs(text);
  if (!fields) return undefined;
  const version = positiveInteger(fields.get('v'));
  if (version === undefined || !ID.test(id)) return undefined;
  const session = fields.get('session') ?? '';
  const sessionUid = fields.get('uid') ?? '';
  const ttl = positiveInteger(fields.get('ttl'));
  const mode = fields.get('mode') ?? '';
  const permits = permitsOf(mode, fields.get('weight'), fields.get('of'));
  const seen = bigInteger(fields.get('seen'));
  const fence = bigInteger(fields.get('fence'));
  const since = Date.parse(fields.get('since') ?? '');
  const readable =
    session !== '' && sessionUid !== '' && ttl !== undefined && mode !== '' && permits;
  if (version <= FORMAT_VERSION && !readable) return undefined;
  if (seen === null || fence === null) return undefined;
  const expiry = fields.get('expiring') === '1' ? parseExpiry(fields.get('data')) : undefined;
  const delay = Math.max(positiveInteger(fields.get('delay')) ?? 0, expiry?.lockDelay ?? 0);
  return {
    id,
    version,
    session,
    sessionUid,
    ttl: ttl ?? MAX_TTL,
    mode,
    ...(permits ?? { weight: 1, of: undefined }),
    lockDelay: Math.min(MAX_LOCK_DELAY, delay),
    ...(expiry && { endsAt: expiry.endsAt }),
    seen,
    fence,
    since: Number.isNaN(since) ? undefined : since,
    text,
  };
}

/** Returns undefined if a value is not a number, or the weight exceeds the number of permits. */
function permitsOf(
  mode: string,
  weightText: string | undefined,
  ofText: string | undefined,
): Pick<Entry, 'weight' | 'of'> | undefined {
  if (mode !== 'permit') return { weight: 1, of: undefined };
  const weight = weightText === undefined ? 1 : positiveInteger(weightText);
  const of = positiveInteger(ofText);
  return weight !== undefined && of !== undefined && weight <= of ? { weight, of } : undefined;
}

/** Returns undefined unless the text is an integer from 1 to 2,147,483,647. */
export function positiveInteger(text: string | undefined): number | undefined {
  if (text === undefined || !/^[1-9][0-9]{0,9}$/.test(text)) return undefined;
  const value = Number(text);
  return value <= MAX_TTL ? value : undefined;
}

/** Undefined if the field is absent, null if it is not a number. */
function bigInteger(text: string | undefined): bigint | undefined | null {
  if (text === undefined) return undefined;
  return /^[0-9]{1,20}$/.test(text) ? BigInt(text) : null;
}
