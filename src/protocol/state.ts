import { LeaseholdError } from '../util/errors.ts';
import { foreignLease } from './foreign-lease.ts';
import { STATE_ANNOTATION, ROLE_LABEL, type Lease } from './lease.ts';
import { formatPairs, parsePairs } from '../util/pairs.ts';

/** Prefix of the annotations that record the last write of each client. The key ends with the writer's id. */
const APPLIED_PREFIX = 'applied.leasehold.dev/';
/**
 * Prefix of the annotations that list the arrivals at a barrier. Each waiting caller has one annotation, whose key ends
 * with the caller's attempt id.
 */
export const PARTY_PREFIX = 'party.leasehold.dev/';
export const STATE_ROLE = 'state';
/** Maximum number of writers whose last write is kept in the record. */
const MAX_APPLIED = 64;

const STATE_VERSION = 1;
const COMMON_FIELDS: readonly string[] = ['v', 'kind', 'writes', 'forgotten'];

/**
 * The last write of one client to a counter, latch or barrier. After a lost response, the client reads this data to
 * find out whether its write was applied.
 */
export interface Applied {
  readonly sequence: number;
  /** The record's write count after this write. */
  readonly at: number;
  /** The state before the write, in compact form. The writer can recompute the write's result from this state. */
  readonly from: string;
}

export interface StateRecord {
  readonly lease: Lease;
  readonly uid: string;
  readonly kind: string;
  /** All `key=value` pairs of the state annotation, including unknown keys. */
  readonly fields: ReadonlyMap<string, string>;
  /** Number of writes since the record was created. */
  readonly writes: number;
  /**
   * The highest write number that was evicted from `applied`. A write up to this number may have succeeded even if it
   * is missing from `applied`.
   */
  readonly forgotten: number;
  readonly applied: ReadonlyMap<string, Applied>;
}

export function parseState(lease: Lease): StateRecord {
  const { name, uid = '', labels, annotations = {} } = lease.metadata;
  const role = labels?.[ROLE_LABEL];
  if (role !== STATE_ROLE || lease.spec?.strategy) {
    throw foreignLease(lease, 'counter, latch or barrier');
  }
  const fields = parsePairs(annotations[STATE_ANNOTATION] ?? '');
  const version = count(fields?.get('v'));
  if (version !== undefined && version > STATE_VERSION) {
    throw unreadable(name, 'was written by a newer version of leasehold: update this program');
  }
  const kind = fields?.get('kind') ?? '';
  const writes = count(fields?.get('writes') ?? '0');
  const forgotten = count(fields?.get('forgotten') ?? '0');
  if (!fields || version === undefined || kind === '') throw unreadableState(name);
  if (writes === undefined || forgotten === undefined) throw unreadableState(name);
  const applied = new Map<string, Applied>();
  let isGarbled = false;
  for (const [key, text] of Object.entries(annotations)) {
    if (!key.startsWith(APPLIED_PREFIX)) continue;
    const entry = parseApplied(text);
    if (entry) applied.set(key.slice(APPLIED_PREFIX.length), entry);
    else isGarbled = true;
  }
  // A malformed `applied` annotation may belong to any writer. So assume that any write may be missing from `applied`.
  // Otherwise a writer could miss its own annotation and wrongly conclude that its write failed.
  return { lease, uid, kind, fields, writes, forgotten: isGarbled ? writes : forgotten, applied };
}

/** Whether the Lease stores a counter, latch or barrier, even if its content is malformed. */
export function isState({ metadata }: Lease): boolean {
  const hasState = metadata.annotations?.[STATE_ANNOTATION] !== undefined;
  return hasState && metadata.labels?.[ROLE_LABEL] === STATE_ROLE;
}

export function describeState({ kind, fields, lease }: StateRecord): string {
  const field = (key: string): string => fields.get(key) ?? '?';
  switch (kind) {
    case 'counter':
      return field('value');
    case 'latch':
      return fields.get('left') === '0' ? 'open' : `${field('left')} of ${field('count')} left`;
    case 'barrier': {
      if (fields.get('broken') === '1') return 'broken';
      const keys = Object.keys(lease.metadata.annotations ?? {});
      const arrived = keys.filter((key) => key.startsWith(PARTY_PREFIX)).length;
      return `${arrived} of ${field('parties')} arrived`;
    }
    default:
      return formatPairs([...fields].filter(([key]) => !COMMON_FIELDS.includes(key)));
  }
}

/**
 * The annotations after one more write by `writer`.
 *
 * @param fields - the new values of the counter, latch or barrier; other pairs are kept
 * @param entries - replace all annotations that start with `prefix`
 */
export function writtenState(
  record: StateRecord,
  fields: Readonly<Record<string, string>>,
  entries: { readonly prefix: string; readonly texts: ReadonlyMap<string, string> } | undefined,
  writer: string,
  write: Omit<Applied, 'at'>,
): Record<string, string> {
  const at = record.writes + 1;
  const applied = new Map(record.applied).set(writer, { ...write, at });
  const dropped = [...applied].sort(([, a], [, b]) => a.at - b.at).slice(0, -MAX_APPLIED);
  for (const [id] of dropped) applied.delete(id);
  const forgotten = Math.max(record.forgotten, ...dropped.map(([, entry]) => entry.at));
  const others = Object.entries(record.lease.metadata.annotations ?? {}).filter(
    ([key]) => !key.startsWith(APPLIED_PREFIX) && !(entries && key.startsWith(entries.prefix)),
  );
  const pairs = new Map([...record.fields, ...Object.entries(fields)]);
  pairs.set('writes', String(at)).set('forgotten', String(forgotten));
  const own = [...(entries?.texts ?? [])].map(([id, text]) => [
    `${entries?.prefix ?? ''}${id}`,
    text,
  ]);
  return Object.fromEntries([
    ...others,
    [STATE_ANNOTATION, formatPairs(pairs)],
    ...own,
    ...[...applied].map(([id, entry]) => [APPLIED_PREFIX + id, appliedText(entry)]),
  ]) as Record<string, string>;
}

export function newStateText(kind: string, fields: Readonly<Record<string, string>>): string {
  const head = { v: String(STATE_VERSION), kind };
  return formatPairs(Object.entries({ ...head, ...fields, writes: '0', forgotten: '0' }));
}

/** Parses a non-negative safe integer. Returns undefined for any other text. */
export function count(text: string | undefined): number | undefined {
  if (text === undefined || !/^[0-9]{1,16}$/.test(text)) return undefined;
  const value = Number(text);
  return Number.isSafeInteger(value) ? value : undefined;
}

export function unreadableState(name: string): LeaseholdError {
  return unreadable(
    name,
    `cannot be read: correct its annotation ${STATE_ANNOTATION}, which must have key=value pairs with single spaces and no line break. Do not delete the Lease: the state would be reset, and a counter would repeat its numbers`,
  );
}

function unreadable(name: string, why: string): LeaseholdError {
  return new LeaseholdError('UNREADABLE_RECORD', `the state in Lease ${name} ${why}`);
}

function parseApplied(text: string): Applied | undefined {
  const pairs = parsePairs(text);
  const sequence = count(pairs?.get('seq'));
  const at = count(pairs?.get('at'));
  const from = pairs?.get('from');
  if (sequence === undefined || at === undefined || from === undefined) return undefined;
  return { sequence, at, from };
}

function appliedText({ sequence, at, from }: Applied): string {
  return `seq=${sequence} at=${at} from=${from}`;
}
