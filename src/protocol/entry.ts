import type { Mode } from './mode.ts';
import { formatPairs, parsePairs } from '../util/pairs.ts';

/**
 * One attempt's line in a lock record: an annotation `holder.leasehold.dev/<attempt id>` or
 * `queue.leasehold.dev/<attempt id>` whose value is `key=value` pairs parted by single spaces.
 */
export interface Entry {
  /** The attempt id: the session's suffix and a counter. */
  readonly id: string;
  /** The format's version. An entry of a newer one is waited for and never touched. */
  readonly version: number;
  readonly session: string;
  readonly sessionUid: string;
  /** Seconds. */
  readonly ttl: number;
  readonly mode: string;
  /** How many permits it is for; 1 unless its mode is `permit`. */
  readonly weight: number;
  /** In mode `permit`: how many permits there are in all, as its owner states it. */
  readonly of: number | undefined;
  /** How many seconds the entry counts after the death of its owner; see `formats/lock-delay`. */
  readonly lockDelay: number;
  /** Of a waiter: the resourceVersion that its owner read first. It orders the queue. */
  readonly seen: bigint | undefined;
  /** Of a holder: the fencing token. The entry of the lock's creator lacks it until the record is first rewritten. */
  readonly fence: bigint | undefined;
  /** Since when it waits or holds, by its own clock: milliseconds since the epoch. For people only. */
  readonly since: number | undefined;
  /** The value as it was read. Rewriting the entry keeps the keys that this version does not know. */
  readonly text: string;
}

export const FORMAT_VERSION = 1;
const MOST_TTL = 2_147_483_647;
/** Seconds. Longer delays in a record are cut to this, so that no dead process keeps a lock for longer. */
export const MOST_LOCK_DELAY = 3_600;
const ID = /^[0-9a-z]+-[0-9]+$/;
/** The last entries that were read, by id: each change of a lock sends all entries again, and most are the same. */
const recent = new Map<string, Entry>();
const MOST_RECENT = 256;

export function attemptId(sessionSuffix: string, counter: number): string {
  return `${sessionSuffix}-${String(counter)}`;
}

/** The annotation's value for a new attempt, which waits if there is `seen`, and otherwise holds. */
export function formatEntry(entry: {
  session: string;
  sessionUid: string;
  ttl: number;
  mode: Mode;
  weight?: number | undefined;
  of?: number | undefined;
  /** Further pairs, parted by single spaces. */
  more?: string | undefined;
  /** See `formats/metadata`. */
  data?: string | undefined;
  /** Seconds. */
  lockDelay?: number | undefined;
  seen?: bigint;
  /** For the guard. */
  principal?: string | undefined;
  /** A MicroTime. */
  since: string;
}): string {
  const { session, sessionUid: uid, ttl, mode, weight, of, more, data, principal, seen } = entry;
  const how = { v: FORMAT_VERSION, session, uid, ttl, mode, weight, of };
  const about = { data, delay: entry.lockDelay, principal, seen, since: sinceText(entry.since) };
  const parts = [formatPairs(Object.entries(how)), more, formatPairs(Object.entries(about))];
  return parts.filter((part) => part !== undefined).join(' ');
}

/** The value of `since` for a MicroTime, cut to the second: each byte is sent to everybody who watches the lock. */
export function sinceText(microTime: string): string {
  return `${microTime.slice(0, 19)}Z`;
}

/** The value with one pair set, or removed when `value` is undefined; all other pairs are kept. */
export function withField(text: string, key: string, value: string | undefined): string {
  const pairs = text.split(' ').filter((pair) => !pair.startsWith(`${key}=`));
  if (value !== undefined) pairs.push(`${key}=${value}`);
  return pairs.join(' ');
}

export function parseEntry(id: string, text: string): Entry | undefined {
  const known = recent.get(id);
  if (known?.text === text) return known;
  const entry = readEntry(id, text);
  if (recent.size >= MOST_RECENT) recent.clear();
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
  return {
    id,
    version,
    session,
    sessionUid,
    ttl: ttl ?? MOST_TTL,
    mode,
    ...(permits ?? { weight: 1, of: undefined }),
    lockDelay: Math.min(MOST_LOCK_DELAY, positiveInteger(fields.get('delay')) ?? 0),
    seen,
    fence,
    since: Number.isNaN(since) ? undefined : since,
    text,
  };
}

/** Undefined if these are no numbers, or if it wants more permits than there are. */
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

/** Undefined if it is something else, or more than 2,147,483,647. */
export function positiveInteger(text: string | undefined): number | undefined {
  if (text === undefined || !/^[1-9][0-9]{0,9}$/.test(text)) return undefined;
  const value = Number(text);
  return value <= MOST_TTL ? value : undefined;
}

/** Undefined if the field is absent, null if it is not a number. */
function bigInteger(text: string | undefined): bigint | undefined | null {
  if (text === undefined) return undefined;
  return /^[0-9]{1,20}$/.test(text) ? BigInt(text) : null;
}
