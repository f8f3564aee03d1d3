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

/** Characters that a client may leave unread before its connection is closed. */
const MOST_BACKLOG = 8 * 1024 * 1024;

/** Messages that are read before it is the turn of other clients. Long ones count more, and one question as many as these. */
const MOST_AT_ONCE = 512;
const LONG = 100;

export interface ConnectionOwner {
  /** Called before the messages of one piece of text. */
  heard(connection: Connection): void;
  message(connection: Connection, message: FromClient): void;
  /** Whether these partitions, a bit for each, may be answered for at this moment. */
  mayAnswerFor(partitions: number): boolean;
  closed(connection: Connection): void;
}

export class Connection implements ChannelListener {
  readonly since: number;
  isIntroduced = false;
  isOver = false;
  /** The session of the client, when it has proven that it is its own. */
  session: string | undefined;
  /** Partitions to which the client has said hello on this connection, a bit for each. */
  attached = 0;
  /** Partitions whose Lease names the client, as far as it has asked for locks here: a bit for each. */
  named = 0;
  /** The parts of a long hello that were read, by partition. */
  readonly hellos = new Map<number, { readonly holds: Claim[]; readonly waits: Claim[] }>();
  readonly #channel: Channel;
  readonly #owner: ConnectionOwner;
  readonly #clock: Clock;
  readonly #lines = new Lines(MOST_LINE);
  /** Lines that wait for the next turn of this client. */
  #unread: readonly string[] = [];
  #isPaused = false;
  #out = '';
  /** The partitions that {@link #out} speaks for, a bit for each. */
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

  /** One that sends more than others does not keep them waiting. */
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
      // Other clients have their turn before.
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
   * Sends a message, together with others of the same moment, up to {@link ENOUGH}.
   *
   * @param speaksFor - partitions, a bit for each
   */
  send(message: FromServer, speaksFor: number): void {
    if (this.isOver) return;
    if (this.#out === '') atLast(this.flush);
    this.#out += `${JSON.stringify(message)}\n`;
    this.#speaksFor |= speaksFor;
    if (this.#out.length >= ENOUGH) this.flush();
  }

  /** Says why, and ends the connection. */
  refuse(why: string): void {
    if (this.isOver) return;
    this.#channel.write(`${JSON.stringify(['refused', why] satisfies FromServer)}\n`);
    this.#channel.end();
    this.closed();
  }

  /** Ends the connection after what was said. */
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
   * The last look at the Leases comes after every change of state and right before the text leaves. If this process may
   * not speak for a partition any more, the client must hear nothing: its next hello repairs the difference.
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
