import type { Mode } from '../../protocol/mode.ts';

/**
 * The wire protocol between clients and lock servers: one JSON array per line. `docs/protocol/lock-server.md` explains the
 * order of messages. A message about one lock starts with its type, the partition number and the request id.
 */

/** The protocol version. Servers reject clients that use another version. */
export const PROTOCOL = 1;
/**
 * The number of partitions of a service. It must never change, because clients compute the partition from the lock's
 * name.
 */
export const PARTITIONS = 16;
/** Maximum length of a line that a server reads, in characters. */
export const MAX_LINE_LENGTH = 65_536;
/**
 * Maximum length in characters of one chunk of a `hello` message, which lists a client's held and awaited locks. A
 * single entry that is longer than this limit gets a chunk of its own.
 */
export const HELLO_CHUNK_LENGTH = 16_000;
/** Maximum number of locks that one client may hold or wait for in one partition. */
export const MAX_LOCKS_PER_CLIENT = 5_000;

/** The parameters of a client's request for a lock. */
type WireRequest = readonly [
  id: number,
  lock: string,
  mode: Mode,
  weight: number,
  of: number,
  data: string | null,
];

/**
 * One held or awaited lock in a client's `hello` message: the original request, followed by `epoch` and `counter`.
 * These two numbers are a holder's fencing token, or a waiter's ticket (its order in the queue). Both are 0 if the
 * waiter has no ticket yet.
 */
export type WireClaim = readonly [...request: WireRequest, epoch: number, counter: number];

/** A query from the `leasehold` command, the dashboard, `status()` or `requestRelease()`; see `queries.ts`. */
export interface AdminQuery {
  readonly what: 'list' | 'lock' | 'ask' | 'take' | 'state';
  readonly [detail: string]: unknown;
}

export type FromClient =
  | readonly [
      'hi',
      protocol: number,
      session: string,
      uid: string,
      secret: string,
      connection: number,
    ]
  | readonly [
      'hello',
      partition: number,
      epoch: number,
      holds: readonly WireClaim[],
      waits: readonly WireClaim[],
      isLast: boolean,
    ]
  | readonly ['get' | 'try', partition: number, ...request: WireRequest]
  | readonly ['share' | 'free', partition: number, id: number]
  | readonly ['beat', beat: number]
  | readonly ['question', number: number, question: AdminQuery]
  | readonly ['bye'];

/** A holder or earlier waiter of a semaphore whose limit is below that of a request. Only messages for users show it. */
export type LowerLimit = readonly [session: string, limit: number];

/** A message from a partition to one of its clients. */
export type FromPartition =
  /**
   * Acknowledges the client's `hello` message, which lists the client's locks. The client may have lost some of the
   * locks that it listed as held. `lost` contains the request ids of those locks.
   */
  | readonly ['ok', partition: number, epoch: number, lost: readonly number[]]
  | readonly ['got', partition: number, id: number, epoch: number, counter: number]
  | readonly [
      'queued',
      partition: number,
      id: number,
      epoch: number,
      counter: number,
      before: number,
      stricter?: LowerLimit,
    ]
  | readonly ['taken' | 'freed', partition: number, id: number]
  | readonly ['no', partition: number, id: number, code: string, message: string]
  | readonly ['lost' | 'wanted', partition: number, id: number, why: string];

export type FromServer =
  | FromPartition
  | readonly ['welcome', ttl: number]
  | readonly ['refused', why: string]
  | readonly ['owns', partition: number, epoch: number]
  | readonly ['gone', partition: number]
  | readonly ['beat', beat: number, partitions: readonly (readonly [number, number])[]]
  | readonly ['answer', number: number, answer: unknown];

/** Hashes a lock's name with 32-bit FNV-1a over its UTF-16 code units. */
export function hashOf(lock: string): number {
  let hash = 0x811c9dc5;
  for (let index = 0; index < lock.length; index += 1) {
    hash = Math.imul(hash ^ lock.charCodeAt(index), 0x01000193);
  }
  return hash >>> 0;
}

/** Returns the partition that a lock belongs to. */
export function partitionOf(lock: string): number {
  const hash = hashOf(lock);
  // Mix in the high bits, because the low bits of similar names differ too little.
  return ((hash >>> 16) ^ hash) & (PARTITIONS - 1);
}

/** Builds a fencing token: the epoch in the upper 34 bits, and the counter in the lower 29 bits. */
export function fenceOf(epoch: number, counter: number): bigint {
  return (BigInt(epoch) << 29n) | BigInt(counter);
}

const MODES: ReadonlySet<unknown> = new Set<Mode>(['exclusive', 'shared', 'permit']);
const MAX_PERMITS = 1_000_000;

/**
 * Validates one field of a message.
 *
 * @param previous - the preceding field
 */
type Check = (field: unknown, previous: unknown) => boolean;

const isNumber = (field: unknown): boolean => Number.isSafeInteger(field) && Number(field) >= 0;
const isPartition: Check = (field) => isNumber(field) && Number(field) < PARTITIONS;
const isWeight = (field: unknown): boolean =>
  isNumber(field) && Number(field) >= 1 && Number(field) <= MAX_PERMITS;
const isPermits: Check = (field, weight) => isWeight(field) && Number(weight) <= Number(field);
const isMode: Check = (field) => MODES.has(field);
const isText =
  (maxLength: number): Check =>
  (field) =>
    typeof field === 'string' && field !== '' && field.length <= maxLength;
const isId = isText(253);
const isJson = isText(2_048);
const isData: Check = (field, previous) => field === null || isJson(field, previous);

const REQUEST = [isNumber, isText(1_024), isMode, isWeight, isPermits, isData];
const CLAIM = [...REQUEST, isNumber, isNumber];
const isClaims: Check = (field) =>
  Array.isArray(field) && field.every((claim) => Array.isArray(claim) && matches(claim, CLAIM));

/** The checks for the fields of each message type. */
const MESSAGES = new Map<unknown, readonly Check[]>([
  ['hi', [isNumber, isId, isId, isId, isNumber]],
  ['hello', [isPartition, isNumber, isClaims, isClaims, (field) => typeof field === 'boolean']],
  ['get', [isPartition, ...REQUEST]],
  ['try', [isPartition, ...REQUEST]],
  ['share', [isPartition, isNumber]],
  ['free', [isPartition, isNumber]],
  ['beat', [isNumber]],
  ['question', [isNumber, (field) => typeof field === 'object' && field !== null]],
  ['bye', []],
]);

/**
 * Parses and validates an untrusted line from a client.
 *
 * @returns undefined if the line is not a valid message
 */
export function readFromClient(line: string): FromClient | undefined {
  let message: unknown;
  try {
    message = JSON.parse(line);
  } catch {
    return undefined;
  }
  if (!Array.isArray(message)) return undefined;
  const checks = MESSAGES.get(message[0]);
  return checks && matches(message, checks, 1) ? (message as unknown as FromClient) : undefined;
}

function matches(fields: readonly unknown[], checks: readonly Check[], from = 0): boolean {
  if (fields.length !== from + checks.length) return false;
  return checks.every((check, index) => check(fields[from + index], fields[from + index - 1]));
}

/**
 * Buffered output is flushed once it has this many characters, so that the peer can start processing before the whole
 * batch is produced.
 */
export const FLUSH_THRESHOLD = 2_000;

/** Splits the chunks received on a connection into lines. */
export class LineSplitter {
  readonly #maxLength: number;
  #rest = '';

  /** @param maxLength - the line limit in characters; clients set no limit */
  constructor(maxLength = Infinity) {
    this.#maxLength = maxLength;
  }

  /** @returns undefined if a line is too long */
  push(text: string): readonly string[] | undefined {
    const lines: string[] = [];
    let start = 0;
    for (let end = text.indexOf('\n'); end !== -1; end = text.indexOf('\n', start)) {
      const line = this.#rest + text.slice(start, end);
      if (line.length > this.#maxLength) return undefined;
      lines.push(line);
      this.#rest = '';
      start = end + 1;
    }
    this.#rest += text.slice(start);
    return this.#rest.length > this.#maxLength ? undefined : lines;
  }
}
