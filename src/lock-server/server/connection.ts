import type { Clock } from '../../util/clock.ts';
import { onNextTick } from '../../util/soon.ts';
import { FLUSH_THRESHOLD, LineSplitter, MAX_LINE_LENGTH, type FromServer } from './messages.ts';
import type { Channel, ChannelListener } from './network.ts';
import { decodeFromClient, type Claim, type ClientMessage } from './decode.ts';

/** The connection is closed if the client leaves more than this many characters unread. */
const MAX_BACKLOG = 8 * 1024 * 1024;

/**
 * The server yields to other clients once the handled messages of one client add up to this cost. A message costs 1,
 * plus 1 per `CHARACTERS_PER_COST` characters. An admin query costs the whole amount.
 */
const MAX_BATCH_COST = 512;
const CHARACTERS_PER_COST = 100;

export interface ConnectionOwner {
  /** Called when data arrives, before its messages are handled. */
  onData(connection: Connection): void;
  message(connection: Connection, message: ClientMessage): void;
  /** Whether this server still owns all partitions in the bit mask at this moment. */
  ownsAll(partitions: number): boolean;
  closed(connection: Connection): void;
}

export class Connection implements ChannelListener {
  readonly since: number;
  hasSentHi = false;
  isClosed = false;
  /** The client's session, once the client is authenticated. */
  session: string | undefined;
  /** Bit mask of the partitions for which the client has sent its full state (a `hello` message) on this connection. */
  attached = 0;
  /**
   * Bit mask of the partitions in which this client is active and registered. Active means that it has recently
   * requested a lock on this connection. Registered means that it may get any lock without a Lease write.
   */
  registered = 0;
  /**
   * The chunks received so far of each incomplete `hello` message, by partition. A `hello` message lists the client's
   * held and awaited locks, and may arrive in several chunks.
   */
  readonly hellos = new Map<number, { readonly holds: Claim[]; readonly waits: Claim[] }>();
  readonly #channel: Channel;
  readonly #owner: ConnectionOwner;
  readonly #clock: Clock;
  readonly #lines = new LineSplitter(MAX_LINE_LENGTH);
  /** Received lines that are not handled yet, because the server has yielded to other clients. */
  #unread: readonly string[] = [];
  #isPaused = false;
  #out = '';
  /** Bit mask of the partitions that the buffered outgoing messages refer to. */
  #partitionMask = 0;

  constructor(channel: Channel, owner: ConnectionOwner, clock: Clock) {
    this.since = clock.now();
    this.#clock = clock;
    this.#channel = channel;
    this.#owner = owner;
  }

  readonly received = (text: string): void => {
    if (this.isClosed) return;
    const lines = this.#lines.push(text);
    if (!lines) {
      this.reject('a message is too long');
      return;
    }
    this.#owner.onData(this);
    const isReading = this.#unread.length > 0;
    this.#unread = isReading ? [...this.#unread, ...lines] : lines;
    if (!isReading) this.#read();
  };

  /** Handles one batch of lines, so that a busy client cannot starve the others. */
  readonly #read = (): void => {
    const lines = this.#unread;
    let count = 0;
    let cost = 0;
    while (count < lines.length && cost < MAX_BATCH_COST && !this.isClosed) {
      const line = lines[count] ?? '';
      count += 1;
      const message = decodeFromClient(line);
      if (message) this.#owner.message(this, message);
      else this.reject('a message cannot be read');
      cost += message?.kind === 'question' ? MAX_BATCH_COST : 1 + line.length / CHARACTERS_PER_COST;
    }
    this.#unread = this.isClosed ? [] : lines.slice(count);
    const isPaused = this.#isPaused;
    this.#isPaused = this.#unread.length > 0;
    if (this.#isPaused) {
      if (!isPaused) this.#channel.pause();
      // Yield to other clients before the next batch.
      this.#clock.schedule(0, this.#read);
    } else if (isPaused && !this.isClosed) {
      this.#channel.resume();
    }
  };

  readonly closed = (): void => {
    if (this.isClosed) return;
    this.isClosed = true;
    this.#owner.closed(this);
  };

  /**
   * Sends a message. Messages are batched until the next tick, up to {@link FLUSH_THRESHOLD}.
   *
   * @param partitionMask - the partitions that this server must still own when the message is written
   */
  send(message: FromServer, partitionMask: number): void {
    if (this.isClosed) return;
    if (this.#out === '') onNextTick(this.flush);
    this.#out += `${JSON.stringify(message)}\n`;
    this.#partitionMask |= partitionMask;
    if (this.#out.length >= FLUSH_THRESHOLD) this.flush();
  }

  /** Sends the reason for the rejection, and closes the connection. */
  reject(reason: string): void {
    if (this.isClosed) return;
    this.#channel.write(`${JSON.stringify(['refused', reason] satisfies FromServer)}\n`);
    this.#channel.end();
    this.closed();
  }

  /** Flushes pending messages and closes the connection. */
  end(): void {
    this.flush();
    this.#channel.end();
    this.closed();
  }

  destroy(): void {
    this.#channel.destroy();
    this.closed();
  }

  /**
   * Writes the buffered messages, after checking that this server still owns the partitions that they refer to. The
   * check must come after all state changes and right before the write. If the check fails, the messages are dropped
   * and the connection is closed. The client resends its full state when it reconnects.
   */
  readonly flush = (): void => {
    const text = this.#out;
    const partitionMask = this.#partitionMask;
    this.#out = '';
    this.#partitionMask = 0;
    if (this.isClosed || text === '') return;
    if (!this.#owner.ownsAll(partitionMask)) {
      this.destroy();
      return;
    }
    this.#channel.write(text);
    if (this.#channel.backlog > MAX_BACKLOG) this.destroy();
  };
}
