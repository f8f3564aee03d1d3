import type { Clock } from '../../util/clock.ts';
import { atLast } from '../../util/soon.ts';
import {
  ENOUGH,
  Lines,
  MOST_LINE,
  readFromClient,
  type Claim,
  type FromClient,
  type FromServer,
} from './messages.ts';
import type { Channel, ChannelListener } from './network.ts';

/** The connection is closed if the client leaves more than this many characters unread. */
const MOST_BACKLOG = 8 * 1024 * 1024;

/**
 * Number of messages read from one client before yielding to others. Long messages count extra, and a query uses the
 * whole budget.
 */
const MOST_AT_ONCE = 512;
const LONG = 100;

export interface ConnectionOwner {
  /** Called when data arrives, before its messages are handled. */
  heard(connection: Connection): void;
  message(connection: Connection, message: FromClient): void;
  /** Whether this server still owns all partitions in the bit mask at this moment. */
  mayAnswerFor(partitions: number): boolean;
  closed(connection: Connection): void;
}

export class Connection implements ChannelListener {
  readonly since: number;
  isIntroduced = false;
  isOver = false;
  /** The client's session, once the client is authenticated. */
  session: string | undefined;
  /** Bit mask of the partitions for which the client has sent a hello on this connection. */
  attached = 0;
  /** Bit mask of the partitions in which the client is registered and has requested locks on this connection. */
  named = 0;
  /** The chunks of incomplete hellos that were received so far, by partition. */
  readonly hellos = new Map<number, { readonly holds: Claim[]; readonly waits: Claim[] }>();
  readonly #channel: Channel;
  readonly #owner: ConnectionOwner;
  readonly #clock: Clock;
  readonly #lines = new Lines(MOST_LINE);
  /** Received lines that are not handled yet, because the server has yielded to other clients. */
  #unread: readonly string[] = [];
  #isPaused = false;
  #out = '';
  /** Bit mask of the partitions that the messages in {@link #out} concern. */
  #speaksFor = 0;

  constructor(channel: Channel, owner: ConnectionOwner, clock: Clock) {
    this.since = clock.now();
    this.#clock = clock;
    this.#channel = channel;
    this.#owner = owner;
  }

  readonly received = (text: string): void => {
    if (this.isOver) return;
    const lines = this.#lines.push(text);
    if (!lines) {
      this.refuse('a message is too long');
      return;
    }
    this.#owner.heard(this);
    const isReading = this.#unread.length > 0;
    this.#unread = isReading ? [...this.#unread, ...lines] : lines;
    if (!isReading) this.#read();
  };

  /** Handles one batch of lines, so that a busy client cannot starve the others. */
  readonly #read = (): void => {
    const lines = this.#unread;
    let count = 0;
    let effort = 0;
    while (count < lines.length && effort < MOST_AT_ONCE && !this.isOver) {
      const line = lines[count] ?? '';
      count += 1;
      const message = readFromClient(line);
      if (message) this.#owner.message(this, message);
      else this.refuse('a message cannot be read');
      effort += message?.[0] === 'question' ? MOST_AT_ONCE : 1 + line.length / LONG;
    }
    this.#unread = this.isOver ? [] : lines.slice(count);
    const isPaused = this.#isPaused;
    this.#isPaused = this.#unread.length > 0;
    if (this.#isPaused) {
      if (!isPaused) this.#channel.pause();
      // Yield to other clients before the next batch.
      this.#clock.schedule(0, this.#read);
    } else if (isPaused && !this.isOver) {
      this.#channel.resume();
    }
  };

  readonly closed = (): void => {
    if (this.isOver) return;
    this.isOver = true;
    this.#owner.closed(this);
  };

  /**
   * Sends a message. Messages of the same event loop turn are batched, up to {@link FLUSH_THRESHOLD}.
   *
   * @param partitionMask - the partitions that this server must still own when the message is written
   */
  send(message: FromServer, speaksFor: number): void {
    if (this.isOver) return;
    if (this.#out === '') atLast(this.flush);
    this.#out += `${JSON.stringify(message)}\n`;
    this.#speaksFor |= speaksFor;
    if (this.#out.length >= ENOUGH) this.flush();
  }

  /** Sends the reason for the rejection, and closes the connection. */
  refuse(why: string): void {
    if (this.isOver) return;
    this.#channel.write(`${JSON.stringify(['refused', why] satisfies FromServer)}\n`);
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
   * Writes the pending messages. Ownership is checked after all state changes and right before the write. If this
   * server has lost one of the partitions, the client must not receive the messages, so the connection is closed. The
   * client's next hello resynchronizes the state.
   */
  readonly flush = (): void => {
    const text = this.#out;
    const speaksFor = this.#speaksFor;
    this.#out = '';
    this.#speaksFor = 0;
    if (this.isOver || text === '') return;
    if (!this.#owner.mayAnswerFor(speaksFor)) {
      this.destroy();
      return;
    }
    this.#channel.write(text);
    if (this.#channel.backlog > MOST_BACKLOG) this.destroy();
  };
}
