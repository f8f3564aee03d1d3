import type { IncomingHttpHeaders } from 'node:http';

/** Those that somebody reads. */
export type AnswerHeaders = Pick<
  IncomingHttpHeaders,
  'date' | 'location' | 'retry-after' | 'warning'
>;

/** A whole answer. */
export interface Answer {
  readonly status: number;
  readonly headers: AnswerHeaders;
  readonly bytes: Buffer;
}

interface Head extends Pick<Answer, 'status' | 'headers'> {
  /** Of the body. Undefined if it comes in chunks; infinite if it ends with the connection. */
  readonly length: number | undefined;
  readonly keepFor: number;
}

/** As in Node. */
const MOST_HEAD_BYTES = 16 * 1024;
export const MOST_ANSWER_BYTES = 64 * 1024 * 1024;
/** Between this client's clock and the server's, which closes an idle connection. */
const KEEP_ALIVE_MARGIN_MS = 1_000;
const HEADERS = new Set([
  'connection',
  'content-length',
  'date',
  'keep-alive',
  'retry-after',
  'transfer-encoding',
  'location',
  'warning',
]);
const NOTHING = Buffer.alloc(0);

/** Reads one answer of HTTP/1.1, in whatever pieces it arrives. */
export class AnswerReader {
  /** For how many milliseconds the server keeps the connection after the answer. 0 if it closes it. */
  keepFor = 0;
  /** What has arrived of the next line. */
  #rest: Buffer = NOTHING;
  #isClosed = false;
  readonly #body: Buffer[] = [];
  #size = 0;
  readonly #steps = this.#read();

  /**
   * Reads the next piece. Returns the answer once it is whole.
   *
   * @throws Error if this is no answer
   */
  read(piece: Buffer): Answer | undefined {
    this.#rest = this.#rest.length === 0 ? piece : Buffer.concat([this.#rest, piece]);
    const { done, value } = this.#steps.next();
    return done ? value : undefined;
  }

  /** To be called when the server has closed the connection. Returns the answer if that is its end. */
  close(): Answer | undefined {
    this.#isClosed = true;
    return this.read(NOTHING);
  }

  /** Each `yield` waits for the next piece. */
  *#read(): Generator<undefined, Answer, undefined> {
    let head: Head;
    do head = readHead(yield* this.#until('\r\n\r\n'));
    while (head.status < 200);
    if (head.length !== undefined) {
      yield* this.#take(head.length);
    } else {
      for (let left = yield* this.#chunk(); left > 0; left = yield* this.#chunk()) {
        yield* this.#take(left);
        if ((yield* this.#until('\r\n')) !== '') throw new Error('a chunk is longer than it says');
      }
      // Headers may follow.
      while ((yield* this.#until('\r\n')) !== '');
    }
    // More than the answer was not asked for.
    this.keepFor = this.#rest.length === 0 ? head.keepFor : 0;
    const [only = NOTHING, ...more] = this.#body;
    const bytes = more.length === 0 ? only : Buffer.concat(this.#body);
    return { status: head.status, headers: head.headers, bytes };
  }

  /** The length of the next chunk. */
  *#chunk(): Generator<undefined, number, undefined> {
    const line = yield* this.#until('\r\n');
    const [, size] = /^([0-9a-f]{1,8})[ \t]*(?:;|$)/i.exec(line) ?? [];
    if (size === undefined) throw new Error('the length of a chunk is no number');
    return Number.parseInt(size, 16);
  }

  *#until(end: string): Generator<undefined, string, undefined> {
    for (;;) {
      const index = this.#rest.indexOf(end);
      if ((index < 0 ? this.#rest.length : index) > MOST_HEAD_BYTES) {
        throw new Error('the headers of the answer are too long');
      }
      if (index >= 0) {
        const text = this.#rest.toString('latin1', 0, index);
        this.#rest = this.#rest.subarray(index + end.length);
        return text;
      }
      yield;
    }
  }

  /** Moves so many bytes to the body. */
  *#take(length: number): Generator<undefined, void, undefined> {
    for (let left = length; left > 0;) {
      const piece = this.#rest.subarray(0, left);
      this.#rest = this.#rest.subarray(piece.length);
      if (piece.length > 0) this.#body.push(piece);
      left -= piece.length;
      this.#size += piece.length;
      if (this.#size > MOST_ANSWER_BYTES) throw new Error('the answer is too large');
      if (left === 0 || (left === Infinity && this.#isClosed)) return;
      yield;
    }
  }
}

/** @throws Error if it cannot be read in one way only */
function readHead(text: string): Head {
  const [first = '', ...lines] = text.split('\r\n');
  const [, minor, code] = /^HTTP\/1\.([01]) ([1-9]\d\d)(?: |$)/.exec(first) ?? [];
  if (code === undefined) throw new Error('the answer is not HTTP/1.1');
  const status = Number(code);
  if (status === 101) throw new Error('the answer is a change of protocol');
  const headers: Record<string, string> = {};
  for (const line of lines) {
    const colon = line.indexOf(':');
    const name = line.slice(0, colon).toLowerCase();
    // A line that goes on with the one before begins with a space.
    if (colon < 1 || /[\s\0]/.test(name) || /[\r\n\0]/.test(line)) {
      throw new Error('a header of the answer is malformed');
    }
    if (!HEADERS.has(name)) continue;
    const value = line.slice(colon + 1).trim();
    headers[name] = headers[name] === undefined ? value : `${headers[name]}, ${value}`;
  }
  const length = lengthOf(status, headers);
  const { connection = minor === '1' ? 'keep-alive' : 'close' } = headers;
  const isKept = length !== Infinity && !/close/i.test(connection);
  return { status, headers, length, keepFor: isKept ? keepForOf(headers) : 0 };
}

function lengthOf(status: number, headers: Readonly<Record<string, string>>): number | undefined {
  const { 'content-length': length, 'transfer-encoding': encoding } = headers;
  if (status < 200 || status === 204 || status === 304) return 0;
  if (encoding !== undefined) {
    if (length !== undefined || encoding.toLowerCase() !== 'chunked') {
      throw new Error('the answer does not say where it ends');
    }
    return undefined;
  }
  if (length === undefined) return Infinity;
  if (!/^\d{1,15}$/.test(length)) throw new Error('the length of the answer is no number');
  return Number(length);
}

function keepForOf(headers: Readonly<Record<string, string>>): number {
  const [, seconds] = /timeout=(\d+)/i.exec(headers['keep-alive'] ?? '') ?? [];
  return seconds === undefined
    ? Infinity
    : Math.max(0, Number(seconds) * 1_000 - KEEP_ALIVE_MARGIN_MS);
}
